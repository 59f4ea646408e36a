//! Finds the changes of leaders in the views of one physical tenant.

use std::collections::BTreeMap;

use super::list::{Events, Kind};
use beegate_model::{BrokerId, ClusterView, DEFAULT_PHYSICAL_TENANT, PartitionId};

/// The last leader of each partition that has had one.
#[derive(Debug, Default)]
pub(crate) struct Leaders(BTreeMap<PartitionId, Leader>);

#[derive(Clone, Copy, Debug)]
struct Leader {
    broker: BrokerId,
    is_lost: bool,
}

impl Leaders {
    /// Records how the view differs from the last one. A partition's first leader is no change.
    pub(crate) fn observe(&mut self, view: &ClusterView, physical_tenant: &str, events: &Events) {
        // A doubted leader leaves and rejoins its partition with each attempt to reach it.
        let mut current = view.doubted_leaders.clone();
        current.extend(view.partitions.iter().filter_map(|it| Some((it.id, it.leader?))));
        for (id, last) in &mut self.0 {
            let former = last.broker;
            let (kind, change) = match current.get(id) {
                Some(&broker) if broker != former => {
                    (Kind::LeaderChanged, format!("moved from broker {former} to broker {broker}"))
                }
                Some(_) if last.is_lost => {
                    (Kind::LeaderChanged, format!("is led by broker {former} again"))
                }
                None if !last.is_lost => {
                    (Kind::LeaderLost, format!("lost its leader, broker {former}"))
                }
                _ => continue,
            };
            last.is_lost = true;
            let subject = match physical_tenant {
                DEFAULT_PHYSICAL_TENANT => id.to_string(),
                other => format!("{id} of {other}"),
            };
            events.record(kind, &subject, format!("Partition {subject} {change}"));
        }
        for (id, broker) in current {
            self.0.insert(id, Leader { broker, is_lost: false });
        }
    }
}

#[cfg(test)]
mod tests {
    use harness::views::led_by;

    use super::*;

    fn changes(views: &[ClusterView], physical_tenant: &str) -> Vec<String> {
        let events = Events::default();
        let mut leaders = Leaders::default();
        for view in views {
            leaders.observe(view, physical_tenant, &events);
        }
        events.summaries()
    }

    #[test]
    fn each_change_of_a_leader_is_recorded_once() {
        let views = [
            led_by(&[Some(0), Some(1)]),
            led_by(&[Some(0), None]),
            led_by(&[Some(0), None]),
            led_by(&[Some(0), Some(2)]),
            led_by(&[Some(0)]),
            led_by(&[Some(0), Some(2)]),
        ];
        let expected = [
            "Partition 2 lost its leader, broker 1",
            "Partition 2 moved from broker 1 to broker 2",
            "Partition 2 lost its leader, broker 2",
            "Partition 2 is led by broker 2 again",
        ];
        assert_eq!(changes(&views, "default"), expected);
        assert_eq!(changes(&views, "eu")[0], "Partition 2 of eu lost its leader, broker 1");
    }

    #[test]
    fn a_start_and_a_doubt_are_no_changes() {
        let mut doubted = led_by(&[None]);
        doubted.doubted_leaders.insert(PartitionId(1), BrokerId(0));
        let views = [led_by(&[None]), led_by(&[Some(0)]), doubted, led_by(&[Some(0)])];
        assert_eq!(changes(&views, "default"), [""; 0]);
    }
}
