//! The scripts of `sim/cluster/`, with mocks of the schedulers' commands.
#![cfg(all(unix, feature = "modes"))]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// An `sbatch` that runs each job at once, unless its name is in `REFUSED`.
const SBATCH: &str = r#"#!/bin/bash
last=0
for word; do
  case "$word" in
    "--job-name=$REFUSED") exit 1 ;;
    --array=1-*) last=${word#--array=1-} ;;
    --output=*) output=${word#--output=} ;;
    --wrap=*) work=${word#--wrap=} ;;
  esac
done
if [ "$last" = 0 ]; then
  bash -c "$work" > "$output" 2>&1
  status=$?
  echo "Submitted batch job 18"
  [ "$status" -le 128 ] || exit 1
  exit "$status"
fi
for id in $(seq "$last"); do
  SLURM_ARRAY_TASK_ID=$id bash -c "$work" > "${output/\%a/$id}" 2>&1
done
echo "17;cluster"
"#;

/// A `kubectl` whose Jobs have ended: the sweep in the state `SWEEP`, and the report with the exit code `REPORT`.
const KUBECTL: &str = r#"#!/bin/bash
case "$*" in
  delete* | apply*) ;;
  'get job/netsplit-sweep --ignore-not-found'*) echo "$SWEEP" ;;
  'get job/netsplit-sweep'*) echo 'error: a pod failed' ;;
  'get job/netsplit-report'*) [ "$REPORT" = 0 ] && echo 'Job Complete' || echo 'Job Failed' ;;
  'get pods -l job-name=netsplit-sweep'*) printf 'no such mode\n\nno such mode\n' ;;
  'get pods -l job-name=netsplit-report'*) echo "$REPORT" ;;
  'logs job/netsplit-report') echo 'the report' ;;
  *) exit 1 ;;
esac
"#;

fn write_program(file: &Path, text: &str) {
    fs::write(file, text).expect("a file");
    fs::set_permissions(file, fs::Permissions::from_mode(0o755)).expect("it can be run");
}

/// Command that runs `script`, which finds the program `name` with the text `mock` in `folder`.
fn with_mock(script: &str, folder: &Path, name: &str, mock: &str) -> Command {
    write_program(&folder.join(name), mock);
    #[expect(clippy::disallowed_methods, reason = "the script finds the mock there")]
    let path = std::env::var("PATH").expect("a path");
    let mut command = Command::new("bash");
    command.arg(format!("{}/cluster/{script}", env!("CARGO_MANIFEST_DIR")));
    command.env("PATH", format!("{}:{path}", folder.display()));
    command
}

#[test]
fn slurm_script_merges_all_parts_or_prints_the_error_of_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let results = folder.path().join("with a space");
    let submit = |mode| {
        let mut command = with_mock("slurm.sh", folder.path(), "sbatch", SBATCH);
        command.arg(&results).args(["3", mode, "20..30"]);
        command.env("NETSPLIT", env!("CARGO_BIN_EXE_netsplit"));
        command.output().expect("the script runs")
    };
    let assert_refused = |mode, error| {
        let output = submit(mode);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains(error), "{text}");
        assert_eq!(output.status.code(), Some(3));
    };
    assert_refused("rafft", "`rafft` is not a mode");
    let output = submit("caspaxos");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        text.starts_with("caspaxos, 10 scenarios: "),
        "{text}{output:?}"
    );
    assert_eq!(output.status.code(), Some(0));
    assert!(results.join("report.md").exists());
    assert_refused("raft", "this is a result of another sweep");
    assert!(results.join("report.md.1").exists() && !results.join("report.md").exists());
}

#[test]
fn slurm_script_ends_with_an_error_if_a_part_always_aborts_or_a_job_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let program = folder.path().join("aborts");
    write_program(&program, "#!/bin/bash\necho stack overflow\nexit 134\n");
    let mut command = with_mock("slurm.sh", folder.path(), "sbatch", SBATCH);
    command.arg(folder.path()).args(["1", "raft", "0..10"]);
    command.env("NETSPLIT", program);
    for refused in ["", "netsplit-raft-report", "netsplit-raft"] {
        let output = command.env("REFUSED", refused).output().expect("it runs");
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(text.contains("stack overflow"), refused.is_empty());
        assert_eq!(output.status.code(), Some(3), "{output:?}");
    }
}

#[test]
fn slurm_script_tells_a_killed_report_from_a_violation() {
    let folder = tempfile::tempdir().expect("a folder");
    let program = folder.path().join("program");
    let mut command = with_mock("slurm.sh", folder.path(), "sbatch", SBATCH);
    command.arg(folder.path()).args(["1", "raft", "0..10"]);
    command.env("NETSPLIT", &program);
    for (merge, code) in [("exit 1", 1), ("kill -KILL $PPID", 3), ("kill -KILL $$", 3)] {
        write_program(
            &program,
            &format!("#!/bin/bash\n[ $1 = merge ] || exit 0\n{merge}\n"),
        );
        let output = command.output().expect("it runs");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}

#[test]
fn kubernetes_script_ends_with_the_report_or_with_the_error_of_the_sweep() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = with_mock("kubernetes/run.sh", folder.path(), "kubectl", KUBECTL);
    for (sweep, report, code, printed) in [
        ("Job Complete", "0", 0, "the report\n"),
        ("Job Complete", "1", 1, "the report\n"),
        ("Job Complete", "2", 2, "the report\n"),
        ("Job Complete", "137", 3, "the report\n"),
        ("Job Failed", "0", 3, "error: a pod failed\nno such mode\n"),
        ("", "0", 3, "error: the Job netsplit-sweep was deleted\n"),
    ] {
        command.env("SWEEP", sweep).env("REPORT", report);
        let output = command.output().expect("the script runs");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let text = [output.stdout, output.stderr].concat();
        assert_eq!(String::from_utf8_lossy(&text), printed);
    }
}
