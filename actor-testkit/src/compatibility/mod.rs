//! Compares an actor or a protocol with the version that a file in the user's repository records.

mod breaks;
mod file;

use std::{fs, io, path::Path};

use actor_core::{
    __macro::{Interface, InterfaceOf},
    Callable, DecodeContext,
};
use actor_node::Node;
use actor_wire::{InterfaceText, StoredState, input::trim};

use self::{breaks::breaks, file::Recorded};

/// The variable that lets the test write its file.
const VARIABLE: &str = "UPDATE_EXPECT";
const HEADER: &str = "// Written by `actor_testkit::assert_compatible`, which compares the program with this file.\n\n";
const HIDDEN_STATE: &str = "// If this generic actor is an entity, its state is not checked: its impl lacks the bounds for serde's traits.\n\n";
/// A message shows this many of the lines that differ.
const LINES_SHOWN_MAX: usize = 20;

/// Checks that an actor or a protocol is as a file records it, and says whether a change breaks a rolling upgrade.
///
/// The file has the ids of the methods, and the structures of their arguments, results, errors and stream items. Commit it.
/// For a protocol, it also has the methods of its supertraits. For an actor, it has the constructors, and the protocols that
/// it implements without generic parameters. For an entity, it has the name under which that is stored, its state, and all
/// earlier forms of the state.
///
/// A relative `path` begins in the folder of the package, in which Cargo runs tests. The variable `UPDATE_EXPECT` lets the
/// test write the file:
///
/// | value | writes the file |
/// |---|---|
/// | `1` | if it is new, or if old and new programs can call each other, and the new one can read stored states |
/// | `force` | in any case. It drops the earlier forms of a state that the program cannot load, and keeps the others |
///
/// A new method counts as compatible, and so does a new variant in an argument, because an old server refuses that call
/// before it runs. A new variant in a result, an error or a stream's item needs `#[serde(other)]` in the old enum. The enums
/// of this library, such as `SystemError`, are recorded without their variants.
///
/// The file marks the parts without a known structure, which are not checked. The test sees the structure that
/// `Deserialize` asks for, and so it does not see these:
///
/// - which values a type accepts, as when a `String` becomes a date;
/// - the fields that `Serialize` leaves out;
/// - the protocol behind a reference, which needs a test of its own;
/// - whether an old node can load the states that a new one has saved;
/// - whether a gateway serves a method, whose clients need the names of its parameters;
/// - migrations and `remove_field`, so a change that relies on one of them needs `force`.
///
/// # Panics
/// If the file differs from the program, and may not be written. If the change is not compatible, the message names the
/// method, the field and the cure.
///
/// # Examples
/// ```no_run
/// # use distributed_actor::distributed_actor;
/// #[distributed_actor]
/// trait Catalog {
///     fn price(&self, item: String) -> Option<u64>;
/// }
///
/// # /*
/// #[test]
/// # */
/// fn old_clients_and_servers_keep_working() {
///     actor_testkit::assert_compatible::<dyn Catalog>("api/catalog.txt");
/// }
/// # fn main() {}
/// ```
#[track_caller]
pub fn assert_compatible<A>(path: impl AsRef<Path>)
where
    A: ?Sized + Callable<System = Node, Context: InterfaceOf<A>>,
{
    let update = match std::env::var(VARIABLE).unwrap_or_default().trim() {
        "" | "0" => Update::Never,
        "force" => Update::Always,
        _ => Update::IfCompatible,
    };
    if let Err(message) = check_compatible::<A>(path.as_ref(), update) {
        panic!("{message}");
    }
}

/// Whether the file may be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say when")]
pub enum Update {
    Never,
    IfCompatible,
    Always,
}

/// Does what [`assert_compatible`] does, without the variable.
///
/// # Errors
/// The message with which that panics.
pub fn check_compatible<A>(path: &Path, update: Update) -> Result<(), String>
where
    A: ?Sized + Callable<System = Node, Context: InterfaceOf<A>>,
{
    compare_with_file(&describe(A::Context::interface()), path, update)
}

/// Returns the text of an interface.
#[allow(clippy::expect_used, reason = "a node without a listener needs nothing that can fail")]
fn describe(interface: Interface) -> String {
    // A type may contain references, which only a node can decode. The test's own thread may be in a runtime already.
    let describe = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
        let node = runtime.block_on(Node::builder().start()).expect("a node starts");
        let methods = interface.methods.iter().map(|(info, types)| (info.name().into(), node.schema(*types))).collect();
        let state = interface.stored.map(|stored| {
            let schema = DecodeContext::new(node.clone()).scope(stored.state);
            StoredState::new((stored.kind)(), schema)
        });
        runtime.block_on(node.shutdown());
        let note = if interface.may_hide_state { HIDDEN_STATE } else { "" };
        format!("{note}{}", InterfaceText { methods, state }.print())
    };
    std::thread::spawn(describe).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn compare_with_file(current: &str, path: &Path, update: Update) -> Result<(), String> {
    let current = format!("{HEADER}{current}");
    let shown = path.display();
    let recorded = match fs::read_to_string(path) {
        Ok(recorded) => recorded,
        Err(error) if error.kind() == io::ErrorKind::NotFound && update == Update::Never => {
            return Err(format!("`{shown}` does not exist; run the test with {VARIABLE}=1 to write it, and commit it"));
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound || update == Update::Always => {
            return write(path, &current);
        }
        Err(error) => return Err(format!("`{shown}` cannot be read: {error}")),
    };
    let recorded = Recorded::split(trim(&recorded));
    let latest = recorded.latest();
    let new = InterfaceText::parse(&current)?;
    let force = format!("run the test with {VARIABLE}=force");
    let (mut earlier, old) = match recorded.earlier().and_then(|earlier| Ok((earlier, InterfaceText::parse(&latest)?)))
    {
        Ok(versions) => versions,
        Err(_) if update == Update::Always => return write(path, &current),
        Err(why) => {
            return Err(format!("`{shown}` cannot be read: {why}; restore the file, or {force} to write it anew"));
        }
    };
    if latest == trim(&current) {
        return Ok(());
    }
    let breaks = breaks(&earlier, &old, &new);
    if !breaks.is_empty() && update != Update::Always {
        let breaks = breaks.join("\n- ");
        return Err(format!(
            "the program is not compatible with its version in `{shown}`:\n- {breaks}\n\
             If no such program or state is left, or a migration or `remove_field` covers the change, {force} to write the \
             file again."
        ));
    }
    if update != Update::Never {
        earlier.extend(old.state);
        return write(path, &file::join(&current, new.state, earlier));
    }
    Err(format!(
        "the program differs from `{shown}`, but old and new programs can call each other:\n{}\
         Run the test with {VARIABLE}=1 to write the file again, and commit it.",
        difference(&latest, &current)
    ))
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, text));
    written.map_err(|error| format!("`{}` cannot be written: {error}", path.display()))
}

/// Returns the first lines that only one of the texts has. The diff of the written file shows them in their places.
fn difference(old: &str, new: &str) -> String {
    let only_in = |text: &str, other: &str, sign: char| {
        let mut unused: Vec<_> = other.lines().map(str::trim_end).collect();
        let mut lines = Vec::new();
        for line in text.lines().map(str::trim_end).filter(|line| !line.is_empty()) {
            match unused.iter().position(|other| *other == line) {
                Some(position) => drop(unused.remove(position)),
                None => lines.push(format!("{sign} {line}\n")),
            }
        }
        lines.truncate(LINES_SHOWN_MAX);
        lines.concat()
    };
    let lines = only_in(old, new, '-') + only_in(new, old, '+').as_str();
    if lines.is_empty() { "only the order of its lines has changed\n".into() } else { lines }
}
