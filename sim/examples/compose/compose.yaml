# Three etcd servers, and a container whose test commands write keys and look for them again.
x-member: &member
  image: example-etcd
  restart: always
  command: ${ETCD_FLAGS:-}
  environment:
    ETCD_INITIAL_CLUSTER: one=http://one:2380,two=http://two:2380,three=http://three:2380
  healthcheck:
    test: etcdctl endpoint health

services:
  one: { <<: *member, hostname: one }
  two: { <<: *member, hostname: two }
  three: { <<: *member, hostname: three }
  tester:
    image: example-etcd
    entrypoint: [sh, -c, '. /tests/helper_report && report_setup && exec sleep 1000d']
    environment:
      ETCDCTL_ENDPOINTS: one:2379,two:2379,three:2379
    volumes:
      - ./tests:/tests
      - ./tests:/opt/antithesis/test/v1/keys
    depends_on:
      one: { condition: service_healthy }
      two: { condition: service_healthy }
      three: { condition: service_healthy }
