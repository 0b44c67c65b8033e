# Sweeps generated scenarios as an indexed Job: each index runs one part of the seeds.
#
# A part whose node is lost starts anew, and goes on behind the last seed that it wrote. The results are in the volume `netsplit`,
# from which the Job in report.yaml makes the report.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: netsplit
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: netsplit-sweep
spec:
  completionMode: Indexed
  completions: 64 # PARTS below
  parallelism: 64
  backoffLimit: 100
  podFailurePolicy:
    rules:
      # An eviction or a lost node does not count against the limit.
      - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
      # A wrong command or file (3), or an image without the program (126, 127), fails again each time.
      - { action: FailJob, onExitCodes: { operator: In, values: [3, 126, 127] } }
  template:
    spec:
      restartPolicy: Never
      # Real servers run without address randomisation, which the default profile of some runtimes forbids. They need this line:
      # securityContext: { seccompProfile: { type: Unconfined } }
      containers:
        - name: netsplit
          image: netsplit # an image with the program `netsplit`
          env:
            - { name: PARTS, value: "64" }
            - { name: MODE, value: raft } # or the path of a file of real servers in the image
            - { name: SEEDS, value: 0..1000000 }
          command: [sh, -c]
          # Exit codes 1 and 2 are verdicts, which the report tells.
          args:
            - >-
              netsplit sweep "$MODE" --seeds "$SEEDS" --shard "$((JOB_COMPLETION_INDEX + 1))/$PARTS" --jobs 1
              --json "/results/part-$JOB_COMPLETION_INDEX.jsonl" --resume;
              status=$?; [ $status -le 2 ] || exit $status
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: { cpu: "1", memory: 1Gi }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: netsplit }
