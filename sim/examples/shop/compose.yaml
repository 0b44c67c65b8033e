# A small shop. `docker compose run --build --rm tests` runs its integration tests.
name: shop

x-app: &app
  build: { context: ., target: app }
  init: true
  restart: unless-stopped
  networks: [back]
  environment:
    DATABASE_URL: postgresql://shop:${POSTGRES_PASSWORD:-example}@postgres/shop
    REDIS_URL: redis://redis:6379
    PAYMENTS_URL: http://payments:8000
    BUG: ${BUG:-}

x-http-check: &http-check
  test: wget -q -O /dev/null http://127.0.0.1:8000/health
  interval: 2s
  retries: 15

services:
  postgres:
    image: postgres:15
    restart: unless-stopped
    networks: [back]
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-example}
    volumes:
      - postgres-data:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U shop
      interval: 2s
      retries: 15

  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
    networks: [back]
    volumes:
      - redis-data:/data
    healthcheck:
      test: redis-cli ping | grep PONG
      interval: 2s
      retries: 15

  migrate:
    <<: *app
    command: python -m shop.migrate
    restart: on-failure
    depends_on:
      postgres: { condition: service_healthy }

  payments:
    <<: *app
    command: python -m shop.payments
    networks: [front, back]
    volumes:
      - payments-data:/data
    healthcheck: *http-check

  api:
    <<: *app
    command: python -m shop.api
    networks: [front, back]
    deploy: { replicas: 2 }
    healthcheck: *http-check
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_healthy }

  worker:
    <<: *app
    command: python -m shop.worker
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_healthy }
      payments: { condition: service_healthy }

  tests:
    build: { context: ., target: tests }
    command: pytest --junitxml=/results/junit.xml
    networks: [front]
    environment:
      API_URL: http://api:8000
      PAYMENTS_URL: http://payments:8000
    volumes:
      - ./results:/results
    depends_on:
      api: { condition: service_healthy }
      worker: { condition: service_started }

networks:
  front:
  back:

volumes:
  postgres-data:
  redis-data:
  payments-data:
