//! State of the links: draws, queues and cuts.
//!
//! Links between servers exist from the start, as a square matrix. Links of a client are created on first use: there may
//! be a hundred thousand clients, each of which talks to a few servers and hardly ever to other clients.

use netsplit::{SortedMap, Time};

use crate::random::{Draw, Key, Purpose};

/// Directed link between two nodes.
#[derive(Clone)]
pub(super) struct Link {
    /// Random draws for its messages. The ordinal consists of the kind of message and the number of earlier messages of
    /// that kind.
    draws: Key,
    /// Latest arrival so far: later messages do not overtake it, unless they are reordered.
    pub(super) last: Time,
    /// Time at which the transmission of all queued messages is done.
    pub(super) idle_at: Time,
    /// Number of faults that cut the link.
    cuts: u16,
    /// Index of its latency distribution.
    pub(super) distribution: u16,
}

/// Placement of the nodes, which determines their links.
#[derive(Clone)]
pub(super) struct Placement {
    pub(super) seed: u64,
    /// Number of servers, whose slots come first.
    pub(super) servers: usize,
    /// Zone of each node.
    pub(super) zones: Vec<Option<u16>>,
    /// Pairs of zones with a latency of their own.
    pub(super) between: Vec<(u16, u16)>,
}

impl Placement {
    fn link(&self, from: usize, to: usize) -> Link {
        let ends = self.zones[from].zip(self.zones[to]);
        let joins = |(a, b): &(u16, u16)| ends == Some((*a, *b)) || ends == Some((*b, *a));
        let distribution = match self.between.iter().position(joins) {
            Some(index) => index as u16 + 2,
            None => u16::from(from >= self.servers || to >= self.servers),
        };
        let (from, to) = (from as u32, to as u32);
        Link {
            draws: Key::new(self.seed, Purpose::Link { from, to }),
            last: Time::ZERO,
            idle_at: Time::ZERO,
            cuts: 0,
            distribution,
        }
    }
}

/// Links of a run.
#[derive(Clone)]
pub(super) struct Links {
    placement: Placement,
    kinds: usize,
    pub(super) all: Vec<Link>,
    /// Number of messages of each kind on each link.
    message_counts: Vec<u32>,
    /// Index of the links between each client and server, in both directions. Zero means that the link does not exist
    /// yet; link 0 leads from a server to itself.
    client_links: Vec<u32>,
    /// Links between clients, by their ends.
    among_clients: SortedMap<(usize, usize), usize>,
    /// Active cuts between clients: sorted slots of senders and receivers. These links are too many to count cuts at
    /// each.
    cuts: Vec<[Vec<usize>; 2]>,
}

/// All pairs of a slot of `from` and a slot of `to`, except for pairs of clients.
pub(crate) fn pairs(
    from: &[usize],
    to: &[usize],
    servers: usize,
) -> impl Iterator<Item = (usize, usize)> {
    let is_server = move |slot: &&usize| **slot < servers;
    let of_servers = from.iter().filter(is_server);
    let of_servers = of_servers.flat_map(|one| to.iter().map(|other| (*one, *other)));
    let to_servers = to.iter().filter(is_server);
    let of_clients = to_servers.flat_map(move |other| {
        let clients = from.iter().filter(move |one| !is_server(one));
        clients.map(|one| (*one, *other))
    });
    of_servers.chain(of_clients)
}

impl Links {
    pub(super) fn new(placement: Placement, kinds: usize) -> Links {
        let servers = placement.servers;
        let square = servers * servers;
        let clients = placement.zones.len() - servers;
        Links {
            all: (0..square)
                .map(|index| placement.link(index / servers, index % servers))
                .collect(),
            message_counts: vec![0; square * kinds],
            client_links: vec![0; 2 * clients * servers],
            among_clients: SortedMap::new(),
            cuts: Vec::new(),
            placement,
            kinds,
        }
    }

    /// Goes on with other draws, also on links that do not exist yet.
    pub(super) fn vary(&mut self, salt: u64) {
        self.placement.seed ^= salt;
        for link in &mut self.all {
            link.draws = link.draws.varied(salt);
        }
    }

    /// Index into `client_links` of the link between a client and a server.
    #[inline]
    fn client_link(&self, from: usize, to: usize) -> usize {
        let (client, server) = (from.max(to) - self.placement.servers, from.min(to));
        2 * (client * self.placement.servers + server) + usize::from(from < to)
    }

    #[inline(always)]
    fn find(&self, from: usize, to: usize) -> Option<usize> {
        match (from < self.placement.servers, to < self.placement.servers) {
            (true, true) => Some(from * self.placement.servers + to),
            (false, false) => self.find_among_clients(from, to),
            _ => Some(self.client_links[self.client_link(from, to)] as usize)
                .filter(|index| *index > 0),
        }
    }

    #[cold]
    fn find_among_clients(&self, from: usize, to: usize) -> Option<usize> {
        self.among_clients.get(&(from, to)).copied()
    }

    /// Index of a link, which is created if needed.
    #[inline(always)]
    pub(super) fn index(&mut self, from: usize, to: usize) -> usize {
        match self.find(from, to) {
            Some(index) => index,
            None => self.create(from, to),
        }
    }

    #[cold]
    fn create(&mut self, from: usize, to: usize) -> usize {
        let index = self.all.len();
        self.all.push(self.placement.link(from, to));
        self.message_counts
            .resize(self.message_counts.len() + self.kinds, 0);
        if from.min(to) < self.placement.servers {
            let client_link = self.client_link(from, to);
            self.client_links[client_link] = index as u32;
        } else {
            self.among_clients.insert((from, to), index);
        }
        index
    }

    /// Visits each existing link with its sender and receiver.
    pub(super) fn for_each(&mut self, mut visit: impl FnMut(usize, usize, &mut Link)) {
        let slots: Vec<usize> = (0..self.placement.zones.len()).collect();
        let with_servers = pairs(&slots, &slots, self.placement.servers);
        for (from, to) in with_servers.chain(self.among_clients.keys().copied()) {
            if let Some(index) = self.find(from, to) {
                visit(from, to, &mut self.all[index]);
            }
        }
    }

    /// Counts a message of a kind, and returns its draw.
    #[inline]
    pub(super) fn draw(&mut self, index: usize, kind: usize) -> Draw {
        let count = &mut self.message_counts[index * self.kinds + kind];
        *count += 1;
        let ordinal = (kind as u64) << 32 | u64::from(*count);
        self.all[index].draws.draw(ordinal)
    }

    /// Whether a link is cut.
    #[inline]
    pub(super) fn is_cut(&self, from: usize, to: usize) -> bool {
        !self.cuts.is_empty() && self.is_cut_between(from, to)
    }

    fn is_cut_between(&self, from: usize, to: usize) -> bool {
        if from.min(to) < self.placement.servers {
            let index = self.find(from, to);
            return index.is_some_and(|index| self.all[index].cuts > 0);
        }
        let mut cuts = self.cuts.iter();
        cuts.any(|[senders, receivers]| {
            senders.binary_search(&from).is_ok() && receivers.binary_search(&to).is_ok()
        })
    }

    /// Cuts all links from `from` to `to` once.
    pub(super) fn cut(&mut self, from: &[usize], to: &[usize]) {
        self.cuts.push(self.clients(from, to));
        for (from, to) in pairs(from, to, self.placement.servers) {
            let index = self.index(from, to);
            self.all[index].cuts += 1;
        }
    }

    /// Undoes one such cut.
    pub(super) fn heal(&mut self, from: &[usize], to: &[usize]) {
        let healed = self.clients(from, to);
        let cut = self.cuts.iter().position(|cut| *cut == healed);
        assert!(cut.is_some(), "only what was cut is healed");
        cut.map(|cut| self.cuts.swap_remove(cut));
        for (from, to) in pairs(from, to, self.placement.servers) {
            let index = self.index(from, to);
            self.all[index].cuts -= 1;
        }
    }

    /// Drops all cuts at the end of the fault phase.
    pub(super) fn forget_cuts(&mut self) {
        self.cuts.clear();
    }

    /// Clients on both sides of a cut, in order.
    fn clients(&self, from: &[usize], to: &[usize]) -> [Vec<usize>; 2] {
        [from, to].map(|slots| {
            let clients = slots
                .iter()
                .copied()
                .filter(|slot| *slot >= self.placement.servers);
            let mut clients: Vec<usize> = clients.collect();
            clients.sort_unstable();
            clients
        })
    }
}
