# Merges the results of the Job in sweep.yaml, and shrinks the smallest failure of each group.
apiVersion: batch/v1
kind: Job
metadata:
  name: netsplit-report
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      # Real servers run without address randomisation, which the default profile of some runtimes forbids. They need this line:
      # securityContext: { seccompProfile: { type: Unconfined } }
      containers:
        - name: netsplit
          image: netsplit # an image with the program `netsplit`
          env:
            - { name: SEEDS, value: 0..1000000 } # as in sweep.yaml
          command: [sh, -c]
          # The Job fails unless all seeds pass.
          args:
            - >-
              netsplit merge /results/part-*.jsonl --seeds "$SEEDS" --summary /results/report.md --shrink /results/failures
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: netsplit }
