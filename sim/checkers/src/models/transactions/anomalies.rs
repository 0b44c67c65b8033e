//! The kinds of anomalies, and their names.

/// What a cycle is made of, from the worst to the mildest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Class {
    /// Only ww edges.
    G0,
    /// ww and wr edges.
    G1c,
    /// Exactly one rw edge.
    Single,
    /// Several rw edges, no two in a row.
    Nonadjacent,
    /// Two rw edges in a row.
    G2,
}

impl Class {
    pub(super) const ALL: [Class; 5] = [
        Class::G0,
        Class::G1c,
        Class::Single,
        Class::Nonadjacent,
        Class::G2,
    ];
}

/// The order of transactions that a cycle uses besides their data.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Order {
    None,
    Process,
    Realtime,
}

impl Order {
    pub(super) const ALL: [Order; 3] = [Order::None, Order::Process, Order::Realtime];
}

/// A kind of anomaly: its place in [`NAMES`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Kind(u8);

pub(super) const NAMES: [&str; 29] = [
    "G0",
    "G0-process",
    "G0-realtime",
    "G1c",
    "G1c-process",
    "G1c-realtime",
    "G-single-item",
    "G-single-item-process",
    "G-single-item-realtime",
    "G-nonadjacent-item",
    "G-nonadjacent-item-process",
    "G-nonadjacent-item-realtime",
    "G2-item",
    "G2-item-process",
    "G2-item-realtime",
    "G1a",
    "G1b",
    "dirty-update",
    "incompatible-order",
    "duplicate-elements",
    "internal",
    "future-read",
    "lost-update",
    "cyclic-versions",
    "garbage-read",
    "OTV",
    "fractured-read",
    "causality-violation",
    "long-fork",
];

impl Kind {
    pub(super) const G1A: Kind = Kind(15);
    pub(super) const G1B: Kind = Kind(16);
    pub(super) const DIRTY_UPDATE: Kind = Kind(17);
    pub(super) const INCOMPATIBLE_ORDER: Kind = Kind(18);
    pub(super) const DUPLICATE_ELEMENTS: Kind = Kind(19);
    pub(super) const INTERNAL: Kind = Kind(20);
    pub(super) const FUTURE_READ: Kind = Kind(21);
    pub(super) const LOST_UPDATE: Kind = Kind(22);
    pub(super) const CYCLIC_VERSIONS: Kind = Kind(23);
    pub(super) const GARBAGE_READ: Kind = Kind(24);
    pub(super) const OTV: Kind = Kind(25);
    pub(super) const FRACTURED_READ: Kind = Kind(26);
    pub(super) const CAUSALITY: Kind = Kind(27);
    pub(super) const LONG_FORK: Kind = Kind(28);

    /// The anomalies of visibility, from the worst to the mildest, each with the class of cycles among which it is.
    const OF_VISIBILITY: [(Kind, Class); 4] = [
        (Kind::OTV, Class::Single),
        (Kind::FRACTURED_READ, Class::Single),
        (Kind::CAUSALITY, Class::Single),
        (Kind::LONG_FORK, Class::Nonadjacent),
    ];

    pub(super) const fn cycle(class: Class, order: Order) -> Kind {
        Kind(class as u8 * 3 + order as u8)
    }

    pub(super) fn name(self) -> &'static str {
        NAMES[self.0 as usize]
    }
}

/// A set of kinds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Kinds(u32);

impl Kinds {
    pub(super) fn has(self, kind: Kind) -> bool {
        self.0 & 1 << kind.0 != 0
    }

    pub(super) fn has_cycle(self, class: Class, order: Order) -> bool {
        self.has(Kind::cycle(class, order))
    }

    pub(super) fn add(&mut self, kind: Kind) {
        self.0 |= 1 << kind.0;
    }

    pub(super) fn add_all(&mut self, other: Kinds) {
        self.0 |= other.0;
    }

    pub(super) fn meets(self, other: Kinds) -> bool {
        self.0 & other.0 != 0
    }

    /// What is forbidden with the anomaly of this name: a cycle brings the worse classes and the weaker orders with it, and an
    /// anomaly of visibility the worse ones and G1.
    pub(super) fn named(name: &str) -> Option<Kinds> {
        let name = name.to_ascii_lowercase();
        let (base, order) = match (
            name.strip_suffix("-process"),
            name.strip_suffix("-realtime"),
        ) {
            (Some(base), _) => (base, Order::Process),
            (_, Some(base)) => (base, Order::Realtime),
            _ => (name.as_str(), Order::None),
        };
        let mut kinds = Kinds::default();
        let mildest = match base {
            "g0" => Class::G0,
            "g1c" => Class::G1c,
            "g1" => {
                for kind in [
                    Kind::G1A,
                    Kind::G1B,
                    Kind::DIRTY_UPDATE,
                    Kind::INCOMPATIBLE_ORDER,
                    Kind::FUTURE_READ,
                ] {
                    kinds.add(kind);
                }
                Class::G1c
            }
            "g-single" | "g-single-item" => Class::Single,
            "g-nonadjacent" | "g-nonadjacent-item" => Class::Nonadjacent,
            "g2" | "g2-item" => Class::G2,
            _ => {
                let place = NAMES.iter().position(|it| it.eq_ignore_ascii_case(&name))?;
                let kind = Kind(place as u8);
                let levels = Kind::OF_VISIBILITY.map(|it| it.0);
                let Some(level) = levels.iter().position(|it| *it == kind) else {
                    return Some(Kinds(1 << place));
                };
                let mut kinds = Kinds::named("G1")?;
                levels[..=level].iter().for_each(|it| kinds.add(*it));
                return Some(kinds);
            }
        };
        for class in Class::ALL.into_iter().filter(|it| *it <= mildest) {
            for order in Order::ALL.into_iter().filter(|it| *it <= order) {
                kinds.add(Kind::cycle(class, order));
            }
        }
        for (kind, _) in Kind::OF_VISIBILITY.iter().filter(|it| it.1 <= mildest) {
            kinds.add(*kind);
        }
        Some(kinds)
    }
}
