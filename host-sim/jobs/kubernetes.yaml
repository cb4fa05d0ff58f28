# Simulates a million seeds as a Kubernetes indexed job: `kubectl apply -f kubernetes.yaml`. The
# image must contain the command `quoring`. When all pods have ended, add up their results:
#
#   kubectl logs --selector job-name=quoring-sweep --tail=-1 | quoring merge -
apiVersion: batch/v1
kind: Job
metadata:
  name: quoring-sweep
spec:
  completionMode: Indexed
  completions: 100 # also the number after the slash below
  parallelism: 20
  # A sweep that has found a violation ends with code 1. Repeating it gives the same result.
  backoffLimitPerIndex: 0
  maxFailedIndexes: 100
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: sweep
          image: registry.example.com/quoring:latest
          command: [sh, -c]
          args: ['quoring sweep --seeds 1..1000000 --shard "$JOB_COMPLETION_INDEX/100" --nodes 5 --json']
          resources:
            requests:
              cpu: "4"
