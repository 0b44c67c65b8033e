//! Recovery, compaction and reversal of changes.

use super::*;

type Shown = (Vec<(PathBuf, Vec<u8>)>, BTreeSet<PathBuf>);

fn shown(disk: &Disk) -> Shown {
    let content = |file| disk.files[file].data.clone();
    let names = disk.names.iter();
    let files = names.map(|(path, file)| (path.clone(), content(file)));
    (files.collect(), disk.directories.clone())
}

/// Makes a random change.
fn change(disk: &mut Disk, random: &mut Random) {
    let path = |random: &mut Random| PathBuf::from(["a", "b", "c"][random.below(3)]);
    let (from, to) = (path(random), path(random));
    let file = disk.names.get(&from).copied();
    let length = random.below(1 << 17);
    match (file, random.below(9)) {
        (_, 8) => {
            let path = from.with_extension("d");
            disk.change(match disk.directories.contains(&path) {
                true => Record::Remove { path },
                false => Record::CreateDirectory { path },
            });
        }
        (None, _) => {
            let file = disk.new_file();
            disk.change(Record::Create { path: from, file });
        }
        (Some(_), 0) => drop(disk.change(Record::Rename { from, to })),
        (Some(_), 1) => drop(disk.change(Record::Remove { path: from })),
        (Some(file), 2) => {
            let length = length as u64;
            disk.change(Record::SetLength { file, length });
        }
        (Some(file), byte) => {
            let at = random.below(1 << 17) as u64;
            disk.write(file, at, &vec![byte as u8; length], random);
        }
    }
}

#[test]
fn records_lead_to_the_files_that_were_shown_and_failed_writes_are_taken_back() {
    let mut rewrites = 0;
    for seed in 0..4 {
        let mut random = Random::new(seed);
        let mut disk = Disk::recover(&[], Random::new(!seed));
        let mut durable: Vec<Result<Record, Damage>> = Vec::new();
        for _ in 0..100 {
            let before = shown(&disk);
            (0..=random.below(3)).for_each(|_| change(&mut disk, &mut random));
            let after = shown(&disk);
            disk.write_back();
            let WriteBatch {
                records,
                replacement,
                ..
            } = disk.take_batch().unwrap();
            let records: Vec<_> = records.map(Ok).collect();
            if random.one_in(4) {
                // A full disk would keep the part that fits.
                disk.fail(DiskError::Write);
                assert!(shown(&disk) == before);
                continue;
            }
            disk.confirm();
            disk.flushing(FlushId(disk.batch));
            disk.flushed(FlushId(disk.batch));
            if let Some(replacement) = replacement {
                durable = replacement.into_iter().map(Ok).collect();
                rewrites += 1;
            }
            durable.extend(records);
            assert!(shown(&Disk::recover(&durable, Random::default())) == after);
        }
    }
    assert!(rewrites > 4, "{rewrites}");
}

#[test]
fn compaction_merges_changes_in_the_page_cache_and_drops_lost_ones() {
    let cached = |dirty, at| {
        let data = Bytes::from_static(b"x");
        let change = Box::new(Record::Write { file: 1, at, data });
        Record::Cached { dirty, change }
    };
    let mut log = vec![
        Record::Create {
            path: "a".into(),
            file: 1,
        },
        cached(1, 0),
    ];
    log.extend((0..100).map(|_| cached(2, 1)));
    let mut log: Vec<_> = Disk::compact(&log).into_iter().map(Ok).collect();
    assert_eq!(log.len(), 4);
    assert_eq!(
        Disk::recover(&log, Random::default()).content(1).unwrap(),
        b""
    );
    log.push(Ok(Record::WriteBack { file: 1, dirty: 2 }));
    assert_eq!(
        Disk::recover(&log, Random::default()).content(1).unwrap(),
        b"\0x"
    );
}

#[test]
fn directory_without_a_record_outlives_its_last_file() {
    let path = PathBuf::from("a/b");
    let create = Record::Create {
        path: path.clone(),
        file: 1,
    };
    let disk = Disk::recover(
        &[Ok(create), Ok(Record::Remove { path })],
        Random::default(),
    );
    assert_eq!(disk.directories, [PathBuf::from("a")].into());
}

#[test]
fn corrupt_record_damages_only_files_of_its_time_until_they_are_emptied() {
    let create = |file: FileId| Record::Create {
        path: file.to_string().into(),
        file,
    };
    let empty = |file| Record::SetLength { file, length: 0 };
    let log = [Ok(create(1)), Ok(create(2)), Err(Damage::Rotten)];
    let mut disk = Disk::recover(&log, Random::default());
    disk.change(empty(1));
    disk.take_batch();
    disk.fail(DiskError::Write);
    assert!(disk.content(1).is_err());
    disk.change(empty(2));
    disk.change(create(3));
    let batch = disk.take_batch().unwrap();
    let log = batch.replacement.unwrap().into_iter().chain(batch.records);
    let disk = Disk::recover(&log.map(Ok).collect::<Vec<_>>(), Random::default());
    assert_eq!(
        [1, 2, 3].map(|file| disk.content(file).is_ok()),
        [false, true, true]
    );
}

#[test]
fn corrupt_record_makes_files_unreadable_and_torn_one_does_not() {
    let path = PathBuf::from("a");
    let create = Ok(Record::Create { path, file: 1 });
    let torn = Disk::recover(&[create.clone(), Err(Damage::Torn)], Random::default());
    assert_eq!(torn.content(1).unwrap(), b"");
    let rotten = Disk::recover(&[create, Err(Damage::Rotten)], Random::default());
    assert!(rotten.content(1).is_err());
}
