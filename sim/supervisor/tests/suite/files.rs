//! Files, names and locks behave as those of the kernel do.

use crate::mapping::{self, Act::*};
use crate::script::{Dice, compare, seeds, tests_of};
use crate::support::Folder;

#[track_caller]
fn compare_files(script: &str) {
    compare(1, &[], &format!("{script}; tree ."));
}

tests_of! { compare_files:
    open_with_usual_mistakes_fails_alike:
        ("open a f r; open a f w create excl; open b f w create excl; fstat a; open b f/x r;
         open b none/x w create; open b f r directory; mkdir d; open b d w; open b d r create;
         open b new/ w create; open b f/ r; symlink f s; open b s r nofollow; stat s; symlink loop loop;
         open b loop r; symlink target dangling; open b dangling w create excl; open b dangling w create;
         unlink loop");
    descriptor_with_wrong_access_fails_alike:
        ("put f abc; open r f r; open w f w; open d . r; write r x; read w 1; resize r 0; resize w -1;
         read d 1; write d x; resize d 0; allocate r 0 9; allocate w 0 0; allocate w -1 5; seek r set -1;
         seek r end -9; truncate . 0; truncate none 0; truncate f -1");
    rename_replaces_files_and_empty_directories:
        ("put a one; put b two; open old b r; rename a b; read old 9; fstat old; rename a b; rename b b;
         mkdir d; mkdir e; rename b d; rename d b; put e/f x; rename d e; rename e d; rename d d/sub;
         mkdir d/sub; rename d/sub d; rename d/f d; rename b none/b; rename b new/; open f d/f w; rename d g;
         write f moved");
    links_share_one_file:
        ("put a one; link a b; stat a; put b two; rename a b; stat a; link a b; link none c; mkdir d;
         link d e; link d a; unlink a; stat b; unlink d; rmdir b; mkdir b; put d/f x; rmdir d; rmdir d/.;
         mkdir e; rmdir e/.; link b new/; symlink b new/");
    unlinked_file_stays_usable:
        ("open a f rw create; write a old; unlink f; put f new; write a er; read a 9 0; fstat a; fsync a");
    holes_and_truncation_read_as_zeros:
        ("open a f rw create; pwrite a x 9000; read a 9999; resize a 5; write a y; read a 9999 0;
         truncate f 2; allocate a 1 20; allocate a 0 3; seek a end 5; write a x*0; fstat a; read a 1");
    space_is_reserved_and_punched:
        ("open a f rw create; write a x*9000; allocate a 0 20000 keep; fstat a; allocate a 5 5000 punch keep; allocate a 0 1 punch;
            allocate a 8000 9000 punch keep; fstat a");
    holes_take_no_space_and_can_be_found:
        ("open a f rw create; resize a 5000000000; blocks a; seek a data 0; seek a hole 7; pwrite a x*5000 8192; pwrite a y 40000; blocks a;
            seek a data 0; seek a data 9000; seek a hole 9000; seek a data 16384; seek a hole 5000000000; allocate a 8192 4096 punch keep; blocks a;
            seek a data 0; resize a 12500; blocks a; seek a hole 12288; resize a 10; blocks a; allocate a 0 9000; blocks a");
    vectors_obey_their_offset_and_flags:
        ("open a f rw create; writev2 a ab -; writev2 a c 1; seek a cur 0; writev2 a d 0 append; seek a cur 0; writev2 a e - append;
            seek a cur 0; writev2 a f 0 unknown; readv2 a 3 1; seek a set 2; readv2 a 3 -; seek a cur 0; pipe r w; writev2 w x 0; writev2 w x -; readv2 r 9 -");
    splice_and_copy_move_positions_or_offsets:
        ("put f abcdefgh; open a f r; open b g rw create; open e g w append; pipe r w; splice r - b - 9; splice a - w - 3; splice a 6 w - 9; splice a - b - 1;
            splice r 0 b - 1; splice r - e - 1; splice r - a - 1; splice r - b 2 4; splice r - b - 9; close w; splice r - b - 9;
            copy a - b - 2; copy a 0 b 9 99; copy a 99 b - 1; copy a - e - 1; copy r - b - 1; seek a cur 0; seek b cur 0");
    named_pipe_joins_its_ends:
        ("mkfifo p; mkfifo p; stat p; open w p w nonblock; open r p r nonblock; read r 9; state r; open w p w; read r 9; write w abc; state r; fstat w;
            seek w set 0; fsync w; close w; state r; read r 9; read r 9; close r;
            child begin open w p w; open r p r; child end; child write w late; read r 9; close r; child write w x; open b p rw; write b self; read b 9");
    blocking_write_to_a_pipe_waits_for_its_reader:
        ("mkfifo p; open r p rw; child open w p w; child begin flood w 100000; read r 50000; child end; read r 99999")
        ("pipe r w; set w nonblocking; write w x*100000; write w y; read r 65536; write w y");
    own_script_runs_unless_it_is_open_for_writing:
        ("script s echo $0 $1; run ./s one; open a s w; run ./s two; close a; run ./s three; chmod s 644; run ./s");
    times_are_set_and_follow_writes:
        ("put f x; times f; times f 5 7; times f; open a f w; times f; write a y; times f; times f 5 7; rename f g; times g; times g 5 7");
    listing_has_the_inodes_of_its_files:
        ("put f x; mkdir d; link f g; symlink f s; inodes .");
    append_writes_at_the_end:
        ("open a f rw create append; open b f w; write b 12345; write a x; seek a set 0; write a y;
         seek a cur 0; pwrite a z 0; seek a cur 0; dup a d; seek d set 1; read a 2; open b f w trunc; write a w");
    flock_belongs_to_the_open_file:
        ("open a f rw create; child open b f r; flock a w; child flock b r; dup a d; close a; child flock b r;
         child lock b set r 0 0; flock d r; child flock b r; flock d w; child flock b w; flock d r; child kill;
         flock d w");
    flock_upgrades_of_two_readers_do_not_deadlock:
        ("open a f rw create; child open b f r; flock a r; child flock b r; child begin flock b wait;
         flock a none; child end; child flock b none; flock a wait");
    record_lock_ends_with_any_close_or_the_process:
        ("open a f rw create; child open b f rw; lock a set w 0 0; child lock b set r 5 1; open e f r;
         lock e set w 0 1; lock a set invalid 0 1; lock a set w -1 1; lock a get none 0 1;
         child begin lock b wait w 0 0; close e; child end; lock a get r 0 0; child kill; lock a ofd w 0 0;
         lock a set w 0 0; lock a get w 0 0");
}

#[test]
fn files_random_calls_match() {
    let paths = "a|b|a|b|d|e|d/a|d/e|e/a|d/e/a";
    let patterns = format!(
        "open x|y {paths} r|w|rw|rw create|create|r append|trunc|excl|r|r; open x|y a|b rw create;
        write x|y p|q*700|r*5000; pwrite x|y s|t*4096 0|3|4095|9000; read x|y 1|600|20000;
        seek x|y set 0|7|5000; resize x|y 0|5|4096|7000; fstat x|y; mkdir d|e|d/e; rmdir {paths};
        unlink {paths}; rename {paths} {paths}; rename {paths} {paths}; link {paths} {paths};
        symlink a|d|e {paths}; stat {paths}; truncate {paths} 0|100; tree ."
    );
    for seed in seeds(12) {
        compare_files(&Dice(seed).script(&patterns, 150));
    }
}

#[test]
fn record_locks_random_calls_match() {
    let range = "0|2|4|6|8 0|1|2|2|4|-2";
    let patterns = format!(
        "lock a set r|w|none {range}; child lock b set|ofd r|w|none {range};
        child lock b set|ofd none 0 0; lock a get r|w {range}"
    );
    for seed in seeds(6) {
        // Linux varies in which owner it reports, so the child has one kind of lock for each seed.
        let patterns = patterns.replace("set|ofd", ["set", "ofd"][seed as usize % 2]);
        let script = Dice(seed).script(&patterns, 100);
        compare_files(&format!("open a f rw create; child open b f rw; {script}"));
    }
}

#[test]
fn shared_mapping_and_descriptor_see_each_other() {
    let folder = Folder::new();
    let acts = [
        Store(0, b'm'),
        Write(1),
        Print,
        Fork,
        Store(2, b'c'),
        Msync,
        Print,
    ];
    let program = folder.executable("map", &mapping::program(&acts));
    compare_files(&format!(
        "put f x*8192; open a f r; run {}; read a 9",
        program.display()
    ));
}
