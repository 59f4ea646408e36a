//! The division of gossip into datagrams.

use beegate_wire::swim::Member;

/// Splits updates into batches of one layout and about `bytes_max` bytes. No batch is empty.
pub(super) fn batches(updates: impl Iterator<Item = Member>, bytes_max: usize) -> Vec<Vec<Member>> {
    /// Encoded size of a member without host, id and properties, including the class's field names.
    const MEMBER_BYTES: usize = 200;
    let mut batches = Vec::<Vec<Member>>::new();
    let mut used = 0;
    for update in updates {
        let properties = update.properties.iter();
        let property_bytes: usize = properties.map(|(name, value)| name.len() + value.len()).sum();
        let extra_bytes = update.original.as_ref().map_or(0, |original| original.extra_bytes());
        let bytes = MEMBER_BYTES + property_bytes + extra_bytes;
        used += bytes;
        match batches.last_mut() {
            Some(batch) if used <= bytes_max && batch[0].has_layout_of(&update) => {
                batch.push(update)
            }
            _ => {
                batches.push(vec![update]);
                used = bytes;
            }
        }
    }
    batches
}
