//! Sections on the cases at a fixed load: at full load, at steady load, and with a fault.

use netsplit::Span;
use netsplit_testbed::modes::AnyMode;

use super::{Page, Section, time, words};
use netsplit_search::bench::Figures;
use netsplit_search::bench::baseline::Entry;
use netsplit_search::bench::case::Case;
use netsplit_search::bench::setting::{CLIENT, FLUSH, KIB, LINKS, MESSAGE, VALUE_BYTES};

/// The cells of a row behind the name of its mode.
type Cells = Vec<String>;

pub(super) fn add_sections(page: &mut Page<'_>) {
    let mut add =
        |key, introduction, head: &str, of: &dyn Fn(&Page<'_>, &dyn AnyMode) -> Vec<Cells>| {
            let rows = page.modes.iter().flat_map(|mode| {
                let rows = of(page, *mode).into_iter();
                rows.map(|cells| [vec![format!("`{}`", mode.name())], cells].concat())
            });
            let rows = rows.collect();
            page.add(Section {
                key,
                introduction,
                charts: Vec::new(),
                head: &Vec::from_iter(head.split(" | ")),
                rows,
            });
        };
    add(
        "saturated",
        include_str!("saturated.md"),
        "mode | acknowledged writes/s | upper bound | p50 | p99 | messages | bytes | flushes",
        &|page, mode| Vec::from_iter(saturated(page, mode)),
    );
    add(
        "steady",
        include_str!("steady.md"),
        "mode | links | writes/s | lower bound | latency p50 | p99 | staleness p50 | p99 | messages | flushes",
        &|page, mode| Vec::from_iter(LINKS.iter().filter_map(|link| steady(page, mode, *link))),
    );
    add(
        "failover",
        include_str!("failover.md"),
        "mode | crashed role | unavailable, median | longest | maximum latency, median | longest | recovery, median | longest | timeout",
        &|page, mode| Vec::from_iter(failover(page, mode)),
    );
}

fn rate(figures: &Figures) -> String {
    let rate = Entry::of_case("", figures).rate();
    rate.map_or("-".into(), |rate| format!("{rate:.0}"))
}

/// A cost for each operation; a dash if none has succeeded.
fn each(figures: &Figures, cost: &str, decimals: usize) -> String {
    let each = Entry::of_case("", figures).for_each_operation(cost);
    let each = each.filter(|_| figures.get("ok") > Some(&0));
    each.map_or("-".into(), |each| format!("{each:.decimals$}"))
}

fn saturated(page: &Page<'_>, mode: &dyn AnyMode) -> Option<Cells> {
    let figures = page.figures(&Case::saturated(mode))?;
    Some(vec![
        rate(figures),
        format!("{:.0}", upper_bound(mode)),
        time(figures, "latency p50"),
        time(figures, "latency p99"),
        each(figures, "messages", 2),
        each(figures, "bytes", 0),
        each(figures, "flushes", 3),
    ])
}

/// Upper bound of operations a second: servers do nothing but receive requests and send responses. A value is sent once.
fn upper_bound(mode: &dyn AnyMode) -> f64 {
    let profile = mode.load();
    let messages = MESSAGE.as_nanos() * u64::from(profile.least.at_the_door);
    let bytes = VALUE_BYTES * u64::from(profile.least.at_the_door / 2);
    let values = (KIB.as_nanos() * bytes) as f64 / 1024.0;
    1e9 * f64::from(profile.sizes[0].doors) / (messages as f64 + values)
}

fn steady(page: &Page<'_>, mode: &dyn AnyMode, link: (&str, Span)) -> Option<Cells> {
    let figures = page.figures(&Case::steady(mode, link))?;
    let watched = page.figures(&Case::watched(mode, link));
    let staleness = |name| watched.map_or("-".into(), |figures| time(figures, name));
    let ((name, latency), least) = (link, mode.load().least);
    let lower_bound = CLIENT * u64::from(least.with_client)
        + latency * u64::from(least.among_servers)
        + FLUSH * u64::from(least.flushes);
    Some(vec![
        name.to_owned(),
        rate(figures),
        words(lower_bound.as_nanos() / 1_000),
        time(figures, "latency p50"),
        time(figures, "latency p99"),
        staleness("staleness p50"),
        staleness("staleness p99"),
        each(figures, "messages", 2),
        each(figures, "flushes", 3),
    ])
}

fn failover(page: &Page<'_>, mode: &dyn AnyMode) -> Option<Cells> {
    let crash = page.figures(&Case::failover(mode))?;
    let partition = page.figures(&Case::recovery(mode))?;
    Some(vec![
        mode.load().master.to_owned(),
        time(crash, "unavailable median"),
        time(crash, "unavailable longest"),
        time(crash, "max latency median"),
        time(crash, "max latency longest"),
        time(partition, "recovery median"),
        time(partition, "recovery longest"),
        time(partition, "recovery timeout"),
    ])
}
