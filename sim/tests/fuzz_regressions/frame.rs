//! Frames of `zone_sync`: bytes that decode are encoded again as the same bytes.

use netsplit_zone_sync::decode::decode;
use netsplit_zone_sync::encode::FrameWriter;

/// Decodes and encodes a frame.
pub(crate) fn holds(bytes: &[u8]) {
    let Ok(frame) = decode(bytes) else { return };
    let mut writer = FrameWriter::new(1 << 20, &frame.header);
    for record in frame.records() {
        writer.push(&record).expect("it was in a frame");
    }
    for range in frame.ranges() {
        writer.push_range(&range).expect("it was in a frame");
    }
    for (after, upto) in frame.wanted() {
        writer.push_wanted(after, upto).expect("it was in a frame");
    }
    for node in frame.unreachable() {
        writer.push_unreachable(node).expect("it was in a frame");
    }
    assert_eq!(writer.finish().bytes(), bytes);
}
