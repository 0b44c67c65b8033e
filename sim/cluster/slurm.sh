#!/usr/bin/env bash
# Sweeps generated scenarios on a Slurm cluster: a job array, and then a job that merges the results and shrinks the failures.
#
#   sim/cluster/slurm.sh FOLDER PARTS MODE SEEDS
#   sim/cluster/slurm.sh /shared/raft-0.2 64 raft 0..1000000
#   sim/cluster/slurm.sh /shared/etcd-3.5 64 /shared/etcd.toml 0..10000
#
# MODE can be a file of real servers, which all nodes must have installed. That file and
# FOLDER must be on a file system that all nodes share. The command waits for the report and prints it; if it is interrupted, the
# jobs go on, and the report will be in FOLDER/report.txt. A part that is killed or whose node is lost starts again, and goes on
# behind the last seed that it wrote; so does the whole sweep if the command is given again.
#
# The exit code is that of `netsplit merge`, or 3 after any error, also if the job of the report is killed.
#
# NETSPLIT is the program on the nodes, by default `netsplit`. Slurm reads partition, account, time limit and the like from its
# own variables, such as SBATCH_PARTITION.
set -Eeuo pipefail
# Exit codes 1 and 2 are verdicts, so no failed command may end the script with its own.
trap 'exit 3' ERR

if [ $# -ne 4 ] || ! [[ "$2" =~ ^[1-9][0-9]*$ ]]; then
  sed -n '2,/^set/{/^# \?/s///p}' "$0" >&2
  exit 3
fi
mkdir -p "$1"
folder=$(realpath "$1") parts=$2 mode=$3 seeds=$4
name=$(basename "$mode" .toml)
# Results name the file, and the job of the report reads it again.
[ ! -f "$mode" ] || mode=$(realpath "$mode")
printf -v program %q "${NETSPLIT:-netsplit}"
printf -v results %q "$folder/part-"
printf -v report %q "$folder/report.md"
printf -v verdict %q "$folder/report.status"
printf -v failures %q "$folder/failures"
printf -v sweep '%s sweep %q --seeds %q' "$program" "$mode" "$seeds"
printf -v merge '%s merge --seeds %q' "$program" "$seeds"

# What runs a part. A program that was killed is started again, ten times at most.
printf -v part '%s --shard "$SLURM_ARRAY_TASK_ID/%s" --jobs "${SLURM_CPUS_PER_TASK:-1}" --json %s"$SLURM_ARRAY_TASK_ID".jsonl --resume' \
  "$sweep" "$parts" "$results"
part="for try in 1 2 3 4 5 6 7 8 9 10; do $part; status=\$?; [ \$status -gt 128 ] || break; done"

# A part that ends with an error, or is killed at each try, leaves a marker. Otherwise the results of an earlier sweep in the
# folder would pass for its own.
rm -f "$folder"/part-*.failed "$folder/report.status"
# So would an earlier report, which is kept as netsplit keeps a file.
for former in "$folder/report.txt" "$folder/report.md"; do
  [ -s "$former" ] || continue
  number=1
  while [ -e "$former.$number" ]; do number=$((number + 1)); done
  mv "$former" "$former.$number"
done
part+="; [ \$status -le 2 ] || touch $results\$SLURM_ARRAY_TASK_ID.failed; exit \$status"
printf -v check 'for marker in %s*.failed; do [ ! -e "$marker" ] || { tail -v "${marker%%.failed}.log"; exit 3; }; done' "$results"

array=$(sbatch --parsable --job-name="netsplit-$name" --array="1-$parts" --requeue \
  --open-mode=append --output="$folder/part-%a.log" --wrap="$part") || exit 3

# `sbatch --wait` exits with 1 if its job is killed or refused, so the job leaves its exit code in a file.
sbatch --wait --job-name="netsplit-$name-report" --dependency="afterany:${array%%;*}" --output="$folder/report.txt" \
  --wrap="$check; $merge $results*.jsonl --summary $report --shrink $failures; status=\$?; echo \$status > $verdict; exit \$status" \
  > /dev/null || true
cat "$folder/report.txt" || exit 3
status=$(cat "$folder/report.status" 2> /dev/null) || status=
[[ "$status" == [012] ]] && exit "$status"
echo "error: the job of the report has ended without a verdict" >&2
exit 3
