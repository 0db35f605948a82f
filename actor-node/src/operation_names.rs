//! How a request shows that it is for the node itself, and not for one of its actors.

/// The instance number of the node itself.
pub(crate) const NODE_INSTANCE: u64 = 0;
/// What the name of each operation begins with.
pub(crate) const OPERATION_PREFIX: &str = "distributed_actor::Node::";

/// Returns `true` for a request to an operation, and `false` for one to a method or a constructor.
pub(crate) fn is_operation(instance: u64, method: &str) -> bool {
    instance == NODE_INSTANCE && method.starts_with(OPERATION_PREFIX)
}
