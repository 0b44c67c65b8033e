//! Simulated disk: durable records, and a cache that a crash can lose.
//!
//! A crash keeps a random prefix of the unflushed writes, and may tear the write after it. A write that fails drops the
//! effects after it in the outbox, as an error that is returned would. A failed flush loses the cache, and a later flush
//! can succeed without reporting that: the lesson of PostgreSQL's fsync errors of 2018.

use netsplit::{Damage, DiskView, FlushId, Size};

use crate::random::Draw;
pub use crate::setup::resources::DiskSetup;

/// Cached write that no flush has covered yet.
#[derive(Clone, Debug)]
enum CachedWrite<R> {
    Append(R),
    Replace(Vec<R>),
}

/// Simulated disk of one node.
#[derive(Clone, Debug)]
pub struct Disk<R> {
    durable: Vec<Result<R, Damage>>,
    generation: u32,
    cache: Vec<CachedWrite<R>>,
    /// Id of the newest requested flush, and of the newest finished one.
    requested: FlushId,
    done: FlushId,
    /// Running flush: the number of cached writes that it covers, and its id.
    running: Option<(usize, FlushId)>,
    /// Number of cached writes that a flush has falsely reported as durable. The next flush does not pay for them again.
    falsely_flushed: usize,
}

impl<R> Default for Disk<R> {
    fn default() -> Disk<R> {
        Disk {
            durable: Vec::new(),
            generation: 0,
            cache: Vec::new(),
            requested: FlushId(0),
            done: FlushId(0),
            running: None,
            falsely_flushed: 0,
        }
    }
}

impl<R: Clone + Size> Disk<R> {
    /// Creates a disk that was formatted with these records.
    pub fn formatted(records: Vec<R>) -> Disk<R> {
        Disk {
            durable: records.into_iter().map(Ok).collect(),
            ..Disk::default()
        }
    }

    /// Appends a record to the cache.
    #[inline]
    pub fn write(&mut self, record: R) {
        self.cache.push(CachedWrite::Append(record));
    }

    /// Replaces all records; takes effect with the next flush.
    #[inline]
    pub fn rewrite(&mut self, records: Vec<R>) {
        self.cache.push(CachedWrite::Replace(records));
    }

    /// Requests a flush.
    #[inline]
    pub fn flush(&mut self, flush_id: FlushId) {
        self.requested = flush_id;
    }

    /// Newest requested flush, if it is not finished: outward effects have to wait for it.
    #[inline]
    pub fn barrier(&self) -> Option<FlushId> {
        (self.requested > self.done).then_some(self.requested)
    }

    /// Newest finished flush.
    #[inline]
    pub fn done(&self) -> FlushId {
        self.done
    }

    /// Starts the next flush if one was requested and none is running. It covers all writes so far.
    pub fn start(&mut self) -> bool {
        let starts = self.running.is_none() && self.requested > self.done;
        if starts {
            self.running = Some((self.cache.len(), self.requested));
        }
        starts
    }

    /// Finishes the running flush. All flushes up to the returned id are done.
    ///
    /// # Panics
    /// If no flush is running.
    pub fn finish(&mut self) -> FlushId {
        let (covered, flush_id) = self
            .running
            .take()
            .expect("only a flush that was started ends");
        self.persist(covered);
        self.falsely_flushed = 0;
        self.done = flush_id;
        flush_id
    }

    /// Fails the running flush: a random prefix of the writes that it covers becomes durable. The rest of the cache is
    /// lost, later writes included, because they follow the gap. All flushes requested so far have failed.
    ///
    /// # Panics
    /// If no flush is running.
    pub fn fail(&mut self, draw: Draw) -> FlushId {
        let (covered, _) = self
            .running
            .take()
            .expect("only a flush that was started fails");
        self.persist(draw.also(3).below(covered as u64 + 1) as usize);
        self.cache.clear();
        self.falsely_flushed = 0;
        self.done = self.requested;
        self.requested
    }

    /// Reports the running flush as finished, but keeps its writes in the cache, where a crash can lose them.
    ///
    /// # Panics
    /// If no flush is running.
    pub fn finish_falsely(&mut self) -> FlushId {
        let (covered, flush_id) = self
            .running
            .take()
            .expect("only a flush that was started lies");
        self.falsely_flushed = covered;
        self.done = flush_id;
        flush_id
    }

    /// Corrupts a random readable record; returns whether there was one. A torn record was never durable and is not
    /// chosen.
    pub fn corrupt_record(&mut self, draw: Draw) -> bool {
        let readable = self.durable.iter().filter(|record| record.is_ok()).count();
        let place = draw.also(4).below(readable as u64) as usize;
        self.generation += 1;
        let mut readable = self.durable.iter_mut().filter(|record| record.is_ok());
        let record = readable.nth(place);
        record.map(|record| *record = Err(Damage::Rotten)).is_some()
    }

    /// Erases all durable records.
    pub fn wipe(&mut self) {
        self.durable.clear();
        self.generation += 1;
    }

    /// Number of bytes that the running flush writes.
    pub fn flushing_bytes(&self) -> u64 {
        let covered = self.running.map_or(0, |(covered, _)| covered);
        let size = |write: &CachedWrite<R>| match write {
            CachedWrite::Append(record) => record.size(),
            CachedWrite::Replace(records) => records.iter().map(Size::size).sum(),
        };
        self.cache[self.falsely_flushed.min(covered)..covered]
            .iter()
            .map(|write| size(write) as u64)
            .sum()
    }

    /// Moves the first `count` writes from the cache to the disk.
    fn persist(&mut self, count: usize) {
        for write in self.cache.drain(..count) {
            match write {
                CachedWrite::Append(record) => self.durable.push(Ok(record)),
                CachedWrite::Replace(records) => {
                    self.durable.clear();
                    self.durable.extend(records.into_iter().map(Ok));
                    self.generation += 1;
                }
            }
        }
    }

    /// Crashes the disk: a random prefix of the unflushed writes survives, and the write after it may be torn.
    ///
    /// In half of the crashes no unflushed write survives, as on a system that never writes its cache back by itself.
    pub fn crash(&mut self, draw: Draw) {
        let writes = self.cache.len() as u64;
        let kept = if draw.also(0).below(2) == 0 {
            0
        } else {
            draw.also(1).below(writes + 1) as usize
        };
        self.persist(kept);
        if let Some(CachedWrite::Append(_)) = self.cache.first()
            && draw.also(2).below(2) == 0
        {
            self.durable.push(Err(Damage::Torn));
        }
        self.cache.clear();
        self.falsely_flushed = 0;
        self.running = None;
        self.done = self.requested;
    }

    /// Reads all records at boot. A torn record at the end is reported once and then removed, so that the next write
    /// takes its place.
    pub fn read(&mut self) -> Vec<Result<R, Damage>> {
        let found = self.durable.clone();
        self.remove_torn();
        found
    }

    /// Removes a torn record at the end, once a process has seen it at boot.
    pub(crate) fn remove_torn(&mut self) {
        if let Some(Err(Damage::Torn)) = self.durable.last() {
            self.durable.pop();
            self.generation += 1;
        }
    }

    /// Whether a flush is running.
    #[inline]
    pub fn is_flushing(&self) -> bool {
        self.running.is_some()
    }

    /// Number of unflushed writes.
    #[inline]
    pub fn unflushed(&self) -> usize {
        self.cache.len()
    }

    /// The records as they would be after a flush; none if a rewrite waits for one.
    pub(crate) fn with_appends(&self) -> Option<Vec<Result<R, Damage>>> {
        let appended = self.cache.iter().map(|write| match write {
            CachedWrite::Append(record) => Some(Ok(record.clone())),
            CachedWrite::Replace(_) => None,
        });
        self.durable
            .iter()
            .cloned()
            .map(Some)
            .chain(appended)
            .collect()
    }

    /// The unflushed writes: whether each replaces all records, and its records.
    pub(crate) fn cached(&self) -> impl Iterator<Item = (bool, &[R])> {
        self.cache.iter().map(|write| match write {
            CachedWrite::Append(record) => (false, std::slice::from_ref(record)),
            CachedWrite::Replace(records) => (true, &records[..]),
        })
    }

    /// Read-only view of the durable records.
    pub fn view(&self) -> DiskView<'_, R> {
        DiskView {
            generation: self.generation,
            records: &self.durable,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{Key, Purpose};
    use netsplit::{Span, SpanRange};

    fn written(disk: &Disk<u64>) -> Vec<u64> {
        disk.view().records.iter().flatten().copied().collect()
    }

    fn flush_fully(disk: &mut Disk<u64>, id: u64) {
        disk.flush(FlushId(id));
        disk.start();
        disk.finish();
    }

    #[test]
    fn flush_covers_only_writes_before_its_start() {
        let mut disk = Disk::default();
        disk.write(1);
        disk.flush(FlushId(1));
        assert!(disk.start());
        disk.write(2);
        disk.flush(FlushId(2));
        assert!(!disk.start(), "one flush runs at a time");
        assert_eq!(disk.barrier(), Some(FlushId(2)));
        assert_eq!(disk.finish(), FlushId(1));
        assert_eq!(written(&disk), [1]);
    }

    #[test]
    fn next_flush_covers_all_requests_made_meanwhile() {
        let mut disk = Disk::default();
        disk.flush(FlushId(1));
        disk.start();
        for n in 2..5 {
            disk.write(n);
            disk.flush(FlushId(n));
        }
        disk.finish();
        assert!(disk.start());
        assert_eq!(disk.finish(), FlushId(4));
        assert_eq!(written(&disk), [2, 3, 4]);
        assert_eq!(disk.barrier(), None);
    }

    #[test]
    fn crash_keeps_every_possible_prefix_of_unflushed_writes() {
        let mut seen = std::collections::BTreeSet::new();
        for ordinal in 0..200 {
            let mut disk = Disk::default();
            disk.write(0);
            flush_fully(&mut disk, 1);
            (1..4).for_each(|n| disk.write(n));
            disk.crash(Key::new(5, Purpose::Disk(0)).draw(ordinal));
            let torn = disk.view().records.last() == Some(&Err(Damage::Torn));
            seen.insert((written(&disk), torn));
        }
        let prefixes: Vec<Vec<u64>> = (1..=4).map(|n| (0..n).collect()).collect();
        assert!(
            seen.iter().all(|(records, _)| prefixes.contains(records)),
            "{seen:?}"
        );
        // Any of four prefixes, torn or clean; a complete tail has nothing left to tear.
        assert_eq!(seen.len(), 7, "{seen:?}");
    }

    #[test]
    fn torn_record_is_read_once() {
        let durable = vec![Ok(1), Err(Damage::Torn)];
        let mut disk: Disk<u64> = Disk {
            durable,
            ..Disk::default()
        };
        assert_eq!(disk.read(), [Ok(1), Err(Damage::Torn)]);
        assert_eq!(disk.read(), [Ok(1)]);
    }

    fn draw(ordinal: u64) -> Draw {
        Key::new(6, Purpose::Disk(0)).draw(ordinal)
    }

    fn flushing(records: std::ops::Range<u64>) -> Disk<u64> {
        let mut disk = Disk::default();
        records.for_each(|n| disk.write(n));
        disk.flush(FlushId(1));
        disk.start();
        disk
    }

    #[test]
    fn failed_flush_keeps_any_prefix_and_next_flush_succeeds() {
        let mut kept = std::collections::BTreeSet::new();
        for ordinal in 0..100 {
            let mut disk = flushing(0..3);
            disk.write(8);
            disk.flush(FlushId(2));
            assert_eq!(disk.fail(draw(ordinal)), FlushId(2));
            assert_eq!((disk.unflushed(), disk.barrier()), (0, None));
            let before = written(&disk);
            disk.write(9);
            flush_fully(&mut disk, 3);
            assert_eq!(written(&disk), [&before[..], &[9]].concat());
            kept.insert(before);
        }
        let prefixes: Vec<Vec<u64>> = (0..=3).map(|n| (0..n).collect()).collect();
        assert_eq!(kept.into_iter().collect::<Vec<_>>(), prefixes);
    }

    #[test]
    fn crash_loses_falsely_flushed_writes_unless_flushed_again() {
        let falsely_flushed = || {
            let mut disk = flushing(0..3);
            assert_eq!(disk.finish_falsely(), FlushId(1));
            assert_eq!((disk.barrier(), written(&disk)), (None, vec![]));
            disk
        };
        let lost = (0..100).filter(|ordinal| {
            let mut disk = falsely_flushed();
            disk.crash(draw(*ordinal));
            written(&disk).len() < 3
        });
        assert!(lost.count() > 50);
        let mut disk = falsely_flushed();
        flush_fully(&mut disk, 2);
        disk.crash(draw(0));
        assert_eq!(written(&disk), [0, 1, 2]);
    }

    #[test]
    fn any_record_can_be_corrupted_and_wiped_disk_is_empty() {
        let places: std::collections::BTreeSet<usize> = (0..100)
            .map(|ordinal| {
                let mut disk = Disk::formatted(vec![1, 2, 3]);
                assert!(disk.corrupt_record(draw(ordinal)));
                let view = disk.view();
                assert_eq!((view.generation, view.records.len()), (1, 3));
                let rotten = |record: &Result<u64, Damage>| *record == Err(Damage::Rotten);
                assert_eq!(
                    view.records.iter().filter(|record| rotten(record)).count(),
                    1
                );
                view.records.iter().position(rotten).unwrap()
            })
            .collect();
        assert_eq!(places.into_iter().collect::<Vec<_>>(), [0, 1, 2]);
        let mut disk = Disk::formatted(vec![1, 2, 3]);
        disk.wipe();
        assert_eq!(disk.read(), []);
        assert!(!disk.corrupt_record(draw(0)));
    }

    #[test]
    fn only_readable_records_are_corrupted() {
        for ordinal in 0..20 {
            let durable = vec![Err(Damage::Rotten), Ok(1), Err(Damage::Torn)];
            let mut disk: Disk<u64> = Disk {
                durable,
                ..Disk::default()
            };
            assert!(disk.corrupt_record(draw(ordinal)));
            let rotten = Err(Damage::Rotten);
            assert_eq!(disk.durable, [rotten, rotten, Err(Damage::Torn)]);
            assert!(!disk.corrupt_record(draw(ordinal)));
        }
    }

    #[test]
    fn flush_duration_is_latency_plus_transfer_time() {
        let disk = flushing(0..3);
        let exactly = SpanRange::exactly(Span::millis(1));
        let setup = |bandwidth| DiskSetup {
            flush: exactly,
            bandwidth,
        };
        assert_eq!(disk.flushing_bytes(), 24);
        assert_eq!(setup(None).flush_takes(draw(0), 24), Span::millis(1));
        assert_eq!(
            setup(Some(24_000)).flush_takes(draw(0), 24),
            Span::millis(2)
        );
    }

    #[test]
    fn rewrite_replaces_all_records_when_flushed() {
        let mut disk = Disk::default();
        disk.write(1);
        flush_fully(&mut disk, 1);
        disk.rewrite(vec![7, 8]);
        assert_eq!(written(&disk), [1]);
        flush_fully(&mut disk, 2);
        assert_eq!((written(&disk), disk.view().generation), (vec![7, 8], 1));
    }
}
