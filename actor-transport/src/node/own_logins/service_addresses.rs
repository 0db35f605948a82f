//! The addresses at which this node has services or replicas, and whether the program still refers to them.

use std::collections::HashMap;

use actor_core::NodeId;

use super::Stamp;
use crate::Address;

#[derive(Default)]
pub(crate) struct ServiceAddresses {
    uses: HashMap<Address, AddressUse>,
    /// The lists of several addresses, each with the number of its roles.
    lists: HashMap<(Vec<Address>, Spread), usize>,
}

/// How a role uses its servers.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Spread {
    OneAtATime,
    AllAtOnce,
}

/// What is known of one address.
#[derive(Default)]
pub(super) struct AddressUse {
    /// A role outlives its references while its requests are pending.
    roles: usize,
    references: usize,
    /// When the program has begun to have services here. `None` if it has only those that peers have sent.
    pub(super) made: Option<Stamp>,
    /// When the last reference was dropped.
    pub(super) dropped: Option<Stamp>,
    /// When the first dial since `made` has ended.
    pub(super) dialed: Option<Stamp>,
    /// The node that has answered last.
    pub(super) answer: Option<NodeId>,
}

impl ServiceAddresses {
    pub(crate) fn add_role(&mut self, addresses: &[Address], spread: Spread) {
        for address in addresses {
            self.uses.entry(address.clone()).or_default().roles += 1;
        }
        if addresses.len() > 1 {
            *self.lists.entry((addresses.to_vec(), spread)).or_default() += 1;
        }
    }

    pub(crate) fn remove_role(&mut self, addresses: &[Address], spread: Spread) {
        for address in addresses {
            let Some(used) = self.uses.get_mut(address) else { continue };
            used.roles -= 1;
            if used.roles == 0 {
                self.uses.remove(address);
            }
        }
        let list = (addresses.to_vec(), spread);
        let Some(roles) = self.lists.get_mut(&list) else { return };
        *roles -= 1;
        if *roles == 0 {
            self.lists.remove(&list);
        }
    }

    pub(super) fn get(&self, address: &Address) -> Option<&AddressUse> {
        self.uses.get(address)
    }

    pub(super) fn get_mut(&mut self, address: &Address) -> Option<&mut AddressUse> {
        self.uses.get_mut(address)
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.uses.keys()
    }

    pub(super) fn forget_answers_except(&mut self, server: NodeId) {
        for used in self.uses.values_mut().filter(|used| used.answer != Some(server)) {
            used.answer = None;
        }
    }

    /// Returns the addresses of all roles that have this one. They share its login.
    pub(super) fn neighbours(&self, address: &Address) -> Vec<(Address, Spread)> {
        let mut neighbours = Vec::new();
        for (list, spread) in self.lists.keys().filter(|(list, _)| list.contains(address)) {
            neighbours.extend(list.iter().map(|other| (other.clone(), *spread)));
        }
        neighbours
    }
}

impl AddressUse {
    pub(super) fn was_dialed_before(&self, stamp: Stamp) -> bool {
        self.dialed.is_some_and(|dialed| dialed < stamp)
    }

    /// Counts a reference. Returns `true` if it is the only one.
    pub(super) fn add_reference(&mut self) -> bool {
        self.references += 1;
        self.dropped = None;
        self.references == 1
    }

    /// Counts a reference as dropped. Returns `true` if it was the last one.
    pub(super) fn remove_reference(&mut self, now: Stamp) -> bool {
        self.references -= 1;
        if self.references == 0 {
            self.made = None;
            self.dropped = Some(now);
        }
        self.references == 0
    }
}
