#!/usr/bin/env bash
# Runs the Jobs of sweep.yaml and report.yaml in the current context of kubectl, and prints the report.
#
# The exit code is that of `netsplit merge`, or 3 after any error. If the script is interrupted, the sweep goes on. A second call
# replaces both Jobs, and the new ones go on behind the seeds that are in the volume.
set -Eeuo pipefail
trap 'exit 3' ERR
folder=$(dirname "$0")

# Creates a Job and waits for its end. `kubectl wait` takes only one condition, so it would hang if the Job fails.
run_job() {
  kubectl apply -f "$folder/$1.yaml" >&2
  while :; do
    # A sweep takes hours, so the script outlasts an outage of the API server.
    state=$(kubectl get "job/netsplit-$1" --ignore-not-found -o jsonpath='Job {.status.conditions[?(@.status=="True")].type}') || state=Unreachable
    case "$state" in
      *Complete* | *Failed*) return 0 ;;
      '') echo "error: the Job netsplit-$1 was deleted" >&2 && exit 3 ;;
    esac
    sleep 5
  done
}

# Prints a field of the container that has ended, for each pod of a Job.
ended() {
  kubectl get pods -l "job-name=netsplit-$1" -o jsonpath="{range .items[*]}{.status.containerStatuses[0].state.terminated.$2}{'\n'}{end}"
}

# Kubernetes does not repeat a finished Job, whose report would pass for the new one.
kubectl delete job netsplit-sweep netsplit-report --ignore-not-found --cascade=foreground >&2

run_job sweep
if [[ "$state" == *Failed* ]]; then
  kubectl get job/netsplit-sweep -o jsonpath='error: {.status.conditions[?(@.type=="Failed")].message}{"\n"}' >&2
  ended sweep message | awk 'NF && !seen[$0]++' >&2
  exit 3
fi

run_job report
kubectl logs job/netsplit-report
status=$(ended report exitCode)
[[ "$status" == [012] ]] || status=3
exit "$status"
