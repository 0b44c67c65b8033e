//! Node of the mesh: handles client requests in its own zones, and merges the records of its peers.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::process::{Config, Damage, Input, Process};
use netsplit::{Incarnation, LossyQueue, NodeId, Now, Outbox, Span, SpanRange, StreamId, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::ZoneSync;
use super::change_log::Origin;
use super::decode::{Frame, decode};
use super::encode::frame_without_zone;
use super::events::Event;
use super::frame::{EncodedFrame, FrameKind};
use super::hybrid_clock::{HybridClock, wall_micros};
use super::message::{Message, Timer};
use super::module::{self, Module, SharedZone};
use super::options::{Discovery, Options};
use super::peer::{Peer, SendStream, TrafficCounters};
use super::peers::Peers;
use super::rate_limit::Limiter;
use super::record::Record;
use super::request::{Request, Response};
use super::session_sync::SessionSync;
use super::shutdown::ShutdownPhase;
use super::storage::{SavedChange, StateFile, recover};
use super::zone::{MergeResult, Zone};

/// State of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    pub(super) me: NodeId,
    pub(super) config: Arc<Config<ZoneSync>>,
    /// Zones that the node shares with the others, in the order of [`Module::ALL`].
    pub shared: Vec<SharedZone>,
    pub(super) limiter: Limiter,
    /// Key of the request under a limit that the last step has handled, and whether it was admitted. Invariants read it.
    pub(super) last_call: HistoryVariable<Option<(Key, bool)>>,
    pub(super) clock: HybridClock,
    pub(super) state_file: StateFile,
    /// The other nodes.
    pub peers: Peers,
    /// Incoming streams that a newer one has replaced, each with the time until which it is still read.
    pub(super) replaced_streams: Vec<(StreamId, Time)>,
    /// Whether a peer may have reported unreachable nodes since the last interval, or still does.
    pub(super) has_reports: HistoryVariable<bool>,
    /// The frame of all keepalives.
    pub(super) keepalive: HistoryVariable<EncodedFrame>,
    /// Sender of the last frame. Invariants read it.
    pub(super) last_sender: HistoryVariable<Option<NodeId>>,
    /// Peer of the last periodic scan. Each node begins with the peer after itself, so that not all choose the same one.
    pub(super) last_compared: NodeId,
    pub(super) shutdown: Option<ShutdownPhase>,
    /// The peers when the node closed all streams to stop. Invariants read it.
    pub(super) closed_peers: HistoryVariable<Peers>,
    /// First synchronisation of sessions; `None` when it is complete.
    pub(super) session_sync: Option<SessionSync>,
    /// Time of the wall clock, in microseconds, up to which expired records are removed.
    pub expired_until: u64,
    /// Time of the last step. Invariants read it.
    pub(super) now: HistoryVariable<Now>,
    /// Latest time of the wall clock, in microseconds: it may have been set back since. Invariants read it.
    pub(super) latest_time: HistoryVariable<u64>,
    /// Number of periodic comparisons that were started. Invariants read it.
    pub(super) comparisons: HistoryVariable<u64>,
    /// Frames and bytes, for operators.
    pub traffic: TrafficCounters,
}

impl Process for Node {
    type Protocol = ZoneSync;

    fn boot(
        config: &Arc<Config<ZoneSync>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<SavedChange, Damage>],
        out: &mut Outbox<ZoneSync>,
    ) -> Node {
        let options = &config.options;
        let unit = Options::in_micros(options.unit);
        let modules = Module::ALL.into_iter();
        let mut node = Node {
            me,
            config: Arc::clone(config),
            shared: modules
                .filter_map(|module| module.open(options, me))
                .collect(),
            limiter: Limiter::of_node(config, me),
            last_call: HistoryVariable(None),
            clock: HybridClock::new(me, options.hybrid_clock, unit),
            state_file: StateFile::new(disk.len()),
            peers: Peers::of(me),
            replaced_streams: Vec::new(),
            has_reports: HistoryVariable(false),
            keepalive: HistoryVariable(frame_without_zone(options, FrameKind::Keepalive).finish()),
            last_sender: HistoryVariable(None),
            last_compared: me,
            shutdown: None,
            closed_peers: HistoryVariable(Peers::of(me)),
            session_sync: None,
            expired_until: wall_micros(now),
            now: HistoryVariable(now),
            latest_time: HistoryVariable(wall_micros(now)),
            comparisons: HistoryVariable(0),
            traffic: TrafficCounters::default(),
        };
        node.session_sync = node.first_session_sync(life, now);
        node.load(disk, now, out);
        let first_interval = SpanRange::new(Span::ZERO, options.interval);
        out.arm(Timer::Interval, first_interval);
        if options.anti_entropy_interval > Span::ZERO {
            node.arm_anti_entropy(out);
        }
        match options.discovery {
            Discovery::Static => node.set_nodes(&config.servers, now, out),
            Discovery::Names => node.resolve(out),
        }
        node
    }

    fn step(&mut self, now: Now, input: Input<ZoneSync>, out: &mut Outbox<ZoneSync>) {
        self.now.0 = now;
        self.last_call.0 = None;
        self.latest_time.0 = self.latest_time.0.max(wall_micros(now));
        match input {
            Input::Delivered(
                from,
                Message::Request {
                    incarnation,
                    seq,
                    request,
                },
            ) => {
                if let Some(response) = self.on_request(&request, now, out) {
                    let response = Message::Response {
                        incarnation,
                        seq,
                        response: Box::new(response),
                    };
                    // Past the flush: a response only says that the node holds the value in memory.
                    out.send_past_flush(from, response);
                }
            }
            Input::Arrived(stream, Message::Frame(frame)) => {
                self.on_frame(stream, frame.bytes(), now, out);
            }
            Input::Opened { stream: id, credit } => {
                self.on_opened(SendStream::new(id, credit), now, out);
            }
            Input::Credit(stream, bytes) => self.on_credit(stream, bytes, now, out),
            Input::Closed(stream, reason) => self.on_closed(stream, reason, now, out),
            Input::Resolved(nodes) => self.on_resolved(&nodes, now, out),
            Input::Quit => self.on_quit(now, out),
            Input::Fired(timer) => self.on_timer(timer, now, out),
            Input::Flushed(flush) => {
                self.state_file.is_confirmed.0 = true;
                self.on_flushed(flush, out);
            }
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            // Inputs of clients, and messages that arrive by the wrong service.
            Input::Requested(..) | Input::Delivered(..) | Input::Arrived(..) => {}
        }
    }

    fn gauges(&self) -> Vec<(&'static str, u64)> {
        let online = self.peers.values().filter_map(Peer::replication).count();
        let traffic = &self.traffic;
        let mut gauges = vec![
            ("nodes_online", online as u64),
            ("msgs_in", traffic.msgs_in),
            ("msgs_out", traffic.msgs_out),
            ("bytes_in", traffic.bytes_in),
            ("bytes_out", traffic.bytes_out),
        ];
        for SharedZone { module, zone, .. } in &self.shared {
            let (pending, total) = module.gauges();
            gauges.push((pending, zone.pending(0) as u64));
            gauges.push((total, zone.total() as u64));
        }
        gauges
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        let shared = self.shared.iter_mut();
        shared
            .map(|SharedZone { module, zone, .. }| (module.zone(), zone as &mut dyn LossyQueue))
            .collect()
    }
}

impl Node {
    fn on_timer(&mut self, timer: Timer, now: Now, out: &mut Outbox<ZoneSync>) {
        match timer {
            Timer::Interval => self.on_interval(now, out),
            Timer::AntiEntropy => self.on_anti_entropy(now, out),
            Timer::Resolve => self.resolve(out),
            Timer::Dial(peer) => self.on_dial(peer, out),
            Timer::ConnectTimeout(peer) => {
                out.note(Event::ConnectTimeout(peer));
                self.disconnect(peer, out);
            }
            Timer::WriteTimeout(peer) => {
                out.note(Event::WriteTimeout(peer));
                self.disconnect(peer, out);
            }
            Timer::ReadTimeout(peer) => self.on_read_timeout(peer, now, out),
            Timer::ShutdownTimeout => self.on_shutdown_timeout(out),
            // Timers of clients.
            Timer::RequestTimeout | Timer::RepeatFind | Timer::OperationTimeout => {}
        }
    }

    /// Loads the state file. Its records are merged as if a peer had sent them: they enter no change log, and reach each
    /// peer by the scan when it connects.
    fn load(&mut self, disk: &[Result<SavedChange, Damage>], now: Now, out: &mut Outbox<ZoneSync>) {
        let Some(zone) = find(&mut self.shared, Module::Keyval) else {
            return;
        };
        let loaded = recover(disk, wall_micros(now));
        for record in &loaded {
            self.clock.observe(record.stamp);
            zone.merge(*record, wall_micros(now));
        }
        if !disk.is_empty() {
            out.note(Event::StateLoaded(loaded.len()));
        }
    }

    /// Handles a client request in the zone of its module. Returns no response if the node lacks the zone or shuts down.
    fn on_request(
        &mut self,
        request: &Request,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) -> Option<Response> {
        if self.shutdown.is_some() {
            return None;
        }
        if self.declines(request, now) {
            out.note(Event::DeclinesSession(request.key()));
            return Some(Response::Declined(self.me));
        }
        let (module, me, clock) = (Module::of(request), self.me, &mut self.clock);
        let zone = find(&mut self.shared, module)?;
        let (response, written) = match module {
            Module::Keyval => module::keyval(zone, clock, me, request, now),
            Module::Sticky => module::sticky(zone, clock, me, request, now),
            Module::Limit => {
                let options = &self.config.options.limit;
                self.limiter
                    .request(zone, clock, me, request.key(), options, now)
            }
        };
        if module == Module::Limit {
            self.last_call.0 = Some((request.key(), response == Response::Admitted(me)));
        }
        if let Some(written) = written {
            if module == Module::Sticky && matches!(response, Response::Written(_)) {
                out.note(Event::NewSession(request.key()));
            }
            if let Some(evicted) = written.evicted {
                out.note(Event::Evicts(evicted.key));
                self.save(module, SavedChange::Removed(evicted.key), out);
            }
            let removed = SavedChange::Removed(request.key());
            let change = written.record.map_or(removed, SavedChange::Set);
            self.save(module, change, out);
        }
        Some(response)
    }

    /// Appends a change to the state file, if the module has one. The next interval flushes it.
    fn save(&mut self, module: Module, change: SavedChange, out: &mut Outbox<ZoneSync>) {
        if module == Module::Keyval && self.config.options.keyval.state {
            out.write(change);
            self.state_file.on_append();
        }
    }

    /// Handles a frame, or closes its stream if the frame is invalid.
    fn on_frame(&mut self, stream: StreamId, bytes: &[u8], now: Now, out: &mut Outbox<ZoneSync>) {
        let Some(from) = self.peer_of(stream) else {
            return self.on_late_frame(stream, bytes, now, out);
        };
        let is_reply = stream.opener == self.me;
        self.last_sender.0 = Some(from);
        self.traffic.on_received(bytes.len());
        if !is_reply && let Some(incoming) = self.peers.get_mut(&from).and_then(Peer::incoming_mut)
        {
            incoming.received.0 += 1;
        }
        self.restart_timeout(stream, out);
        if let Ok(frame) = decode(bytes) {
            self.on_valid_frame(from, is_reply, &frame, now, out);
            return;
        }
        out.note(Event::UndecodableFrame(from));
        if is_reply {
            self.disconnect(from, out);
        } else {
            out.close(stream);
            self.on_incoming_closed(from, now, out);
        }
    }

    /// Merges the records on a replaced stream. Its other frames belong to a connection that is over.
    fn on_late_frame(
        &mut self,
        stream: StreamId,
        bytes: &[u8],
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let mut replaced = self.replaced_streams.iter();
        if replaced.any(|(id, until)| *id == stream && now.mono < *until)
            && let Ok(frame) = decode(bytes)
            && matches!(frame.header.kind, FrameKind::Live | FrameKind::Snapshot)
        {
            self.last_sender.0 = Some(stream.opener);
            self.traffic.on_received(bytes.len());
            self.on_valid_frame(stream.opener, false, &frame, now, out);
        }
    }

    fn on_valid_frame(
        &mut self,
        from: NodeId,
        is_reply: bool,
        frame: &Frame<'_>,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let header = &frame.header;
        let id = (header.zone, header.tag, header.version);
        let has_id =
            |shared: &SharedZone| (shared.module.zone(), shared.module.tag(), shared.version) == id;
        let position = self.shared.iter().position(has_id);
        match (header.kind, position) {
            (FrameKind::Keepalive, _) if is_reply => {}
            (FrameKind::Keepalive, _) => self.on_keepalive(from, out),
            (FrameKind::Unreachable, _) => {
                self.on_unreachable(from, frame.unreachable().collect(), now, out);
            }
            (_, None) => out.note(Event::UnknownZone(from)),
            (FrameKind::Live | FrameKind::Snapshot, Some(position)) => {
                let is_live = header.kind == FrameKind::Live;
                for record in frame.records() {
                    self.merge(position, record, is_live, from, now, out);
                }
            }
            (FrameKind::SnapshotEnd, Some(position)) => {
                self.on_snapshot_end(from, self.shared[position].module, out);
            }
            (FrameKind::Digest { after }, Some(position)) if !is_reply => {
                self.on_digests(from, position, after, frame, now, out);
            }
            (FrameKind::Want, Some(position)) if is_reply => {
                self.on_want(from, position, frame, now, out);
            }
            (FrameKind::Rescan, Some(position)) => self.on_rescan(from, position, now, out),
            // Digests as a reply, or a reply to none: only a faulty peer sends these.
            (FrameKind::Digest { .. } | FrameKind::Want, Some(_)) => {}
        }
    }

    /// Merges a record from a peer into the zone at this position, and relays it if necessary. `is_live` tells a change from
    /// a record of a snapshot.
    fn merge(
        &mut self,
        position: usize,
        mut record: Record,
        is_live: bool,
        from: NodeId,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let options = &self.config.options;
        let SharedZone { module, zone, .. } = &mut self.shared[position];
        let (module, Record { key, stamp, .. }) = (*module, record);
        if !options.ttl_from_stamp {
            record.ttl += wall_micros(now).saturating_sub(stamp.time);
        }
        let (previous, was_pending) = match zone.merge(record, wall_micros(now)) {
            MergeResult::Inserted => (None, false),
            MergeResult::Replaced { old, was_pending } => (Some(old), was_pending),
            MergeResult::Duplicate | MergeResult::Expired => return,
            MergeResult::Older => return out.note(Event::IgnoresOlder(key, from)),
            MergeResult::Tied => return out.note(Event::EqualStamps(key, from)),
            MergeResult::NoRoom => return out.note(Event::NoRoom(key, from)),
        };
        self.clock.observe(stamp);
        if module == Module::Limit {
            let options = &options.limit;
            match &previous {
                None if !is_live => self.limiter.on_unknown_counter(record, options, now),
                previous => {
                    let previous = previous.as_ref();
                    self.limiter.on_counter(previous, &record, options, now);
                }
            }
        }
        let needs_relay = |(id, peer): (&NodeId, &Peer)| {
            *id != from && *id != stamp.writer && peer.unreachable.contains(&stamp.writer)
        };
        if options.relay && was_pending {
            zone.relay(key, Origin::RemoteOverPending(from));
        } else if options.relay && self.has_reports.0 && self.peers.iter().any(needs_relay) {
            zone.relay(key, Origin::Remote(from));
        }
        self.save(module, SavedChange::Set(record), out);
    }

    /// Periodic work: removes expired records, flushes the state file, and replicates.
    fn on_interval(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        self.close_replaced_streams(now, out);
        let options = &self.config.options;
        out.arm(Timer::Interval, options.interval);
        self.limiter.remove_empty(&options.limit, now);
        self.limit_session_sync(now, out);
        self.expired_until = wall_micros(now);
        let expire = |shared: &mut SharedZone| shared.zone.expire(wall_micros(now));
        let expired: usize = self.shared.iter_mut().map(expire).sum();
        if expired > 0 {
            out.note(Event::Expires(expired));
        }
        self.flush_state_file(out);
        let has_report = |peer: &Peer| !peer.unreachable.is_empty();
        self.has_reports.0 = self.peers.values().any(has_report);
        self.report_unreachable(now, out);
        self.replicate_to_all(now, out);
        self.send_keepalives(now, out);
        self.stop_if_drained(out);
    }

    /// Flushes the state file if it changed, and rewrites it first if most of it is outdated.
    fn flush_state_file(&mut self, out: &mut Outbox<ZoneSync>) {
        if !self.state_file.take_dirty() {
            return;
        }
        let Some(zone) = self.zone(Module::Keyval) else {
            return;
        };
        let total = zone.total();
        if self.state_file.needs_rewrite(total) {
            out.rewrite(zone.iter().copied().map(SavedChange::Set).collect());
            out.note(Event::StateRewritten(total));
            self.state_file = self.state_file.rewritten(total);
        }
        out.flush();
        self.state_file.is_unflushed.0 = false;
    }

    /// The zone of a module, if the node has it.
    pub fn zone(&self, module: Module) -> Option<&Zone> {
        let mut shared = self.shared.iter();
        let found = shared.find(|shared| shared.module == module)?;
        Some(&found.zone)
    }

    /// The mutable zone of a module, for injected bugs and benchmarks.
    pub fn zone_mut(&mut self, module: Module) -> Option<&mut Zone> {
        find(&mut self.shared, module)
    }
}

fn find(shared: &mut [SharedZone], module: Module) -> Option<&mut Zone> {
    let found = shared.iter_mut().find(|shared| shared.module == module)?;
    Some(&mut found.zone)
}
