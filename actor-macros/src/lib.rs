//! The attribute `#[distributed_actor]`, re-exported and documented by `distributed-actor`.
//!
//! For each distributed method, it generates one marker type, one method of the actor's proxy and one entry in the
//! actor's dispatch table. They connect the method to the generic code in `actor-core`. `tests/golden/` shows whole
//! expansions.
//!
//! `parse.rs` reads an item into the types of `model.rs`, `check.rs` reports what is wrong with it, and `expand/`
//! generates the code. An invalid method is left out and the rest is still generated, so that one mistake causes one
//! error.

mod attr;
mod awaits;
mod check;
mod conditional;
mod diagnostics;
mod editor;
mod expand;
mod fragments;
mod hook;
mod method_generics;
mod model;
mod parse;
mod shape;
#[cfg(test)]
mod tests;
mod tokens;

use proc_macro::TokenStream;

/// Makes the `#[distributed]` methods of an `impl` block callable through an `ActorRef`, from any node.
///
/// The attribute takes these options:
///
/// - `system = Type`: the actor system. The default is the facade's `Node`.
/// - `name = ".."`: replaces `module::Actor` in the names of the methods.
/// - `reentrant`: lets the methods of this impl interleave, see below.
/// - `complete` or `cancellable`: applies to all methods of the actor that do not choose themselves, see below.
/// - `extend`: marks a further impl of an actor that is not generic, in any module of its crate. The methods take their
///   names from the impl without `extend`, which also has the hooks.
/// - `reference = Name`: on a protocol, declares a bound for its references: see [generic callers](#generic-callers).
/// - `crate = path`: the path of the facade crate.
///
/// # Methods
/// `#[distributed]` on a method takes these options:
///
/// - `name = ".."`: the whole name on the wire.
/// - `cancellable`: the method ends at its next await if its caller gives up. By default, it runs to its end.
/// - `complete`: the method is not dropped if it hangs after its caller's timeout, nor cancelled by a shutdown.
/// - `urgent`: calls of the method go ahead of all others that wait for the actor.
/// - `idempotent`: running a call twice does no harm. A reference from `Node::replicas` then repeats it on another
///   server if its own is lost, even if it may have run.
/// - `timeout = duration`: a constant `Duration`, which each call gets whose caller sets no `timeout`. A constructor may
///   have one, too. One-way messages and the posts of entities do not get it.
/// - `when = method`: calls are set aside until `method`, a `fn(&self) -> bool` of the actor, returns `true`. Then they
///   run in their order, before all later calls. Up to a mailbox's length of calls can be set aside. Not for reentrant
///   actors, whose methods can wait themselves.
/// - `result`: the return type is a `Result` under another name. Needed only if the type mentions a generic parameter
///   of the impl or the method.
/// - `for T in [u32, String]`: the types for a generic parameter, see below. `as Name` after the list declares a bound
///   for [generic callers](#generic-callers).
///
/// A parameter `#[ctx] ctx: &Context<Self>` receives the actor's own context. Callers do not pass it.
///
/// A parameter may be `&str`, `&Path`, `&[T]`, `&T`, `impl Into<T>`, `impl AsRef<str>` or `impl IntoIterator<Item = T>`,
/// also within an `Option`, a tuple or a standard collection. The call owns a copy, and on the wire the parameter equals its
/// owned type. The same holds for a `'static` reference in a result, such as `Result<T, &'static str>`.
///
/// A method may return any `Result` whose error can be displayed, such as `anyhow::Result<T>` or `io::Result<T>`. An
/// error that cannot be encoded travels as its text and causes: see `TextError`.
///
/// All attributes of this page may stand in `#[cfg_attr(..)]`, and the whole item may come from `macro_rules!`.
///
/// # Local methods
/// `#[local]` stands in place of `#[distributed]`, for a method that only the actor's own node calls. Its parameters, its
/// value and its error need only be `Send + 'static`, so they may be channels, sockets or closures. They are moved, and no
/// codec is compiled for them. It takes the options above, except `name`, and works in protocols, too.
///
/// ```
/// use std::sync::mpsc::Sender;
///
/// use distributed_actor::distributed_actor;
///
/// struct Feed(Vec<Sender<String>>);
///
/// #[distributed_actor]
/// impl Feed {
///     #[local]
///     fn subscribe(&mut self, lines: Sender<String>) {
///         self.0.push(lines);
///     }
/// }
/// # fn main() {}
/// ```
///
/// Other nodes and gateways do not see such a method. Its call fails with `Unencodable`, without being executed, through a
/// reference to another node, to a service, or to an entity. An entity refuses it even while it runs on the caller's node,
/// so that a program which works on one node works on many. `exactly_once` refuses it, too.
///
/// # Generic methods
/// A distributed method has one option `for T in [..]` for each of its type parameters. Each combination of types is an *instance*,
/// with its own thunk and its own id, such as `app::Shelf::put<u32,String>`. With `name = ".."`, the types follow that name. The id
/// spells a type as the list does, but without the modules of the standard library.
///
/// A local method of an actor needs no list. It may also have const parameters, and take any `impl Trait`. In a caller's turbofish, each
/// `impl Trait` then needs a `_` at the end. In a protocol, a local method needs lists too, and takes a closure in a `Box`.
///
/// - Calls need `Send + 'static` of each type parameter, and `Clone` of what is borrowed. Write these bounds only if the body needs them.
/// - If a method returns `T`, its caller gets that as the value, even if `T` stands for a `Result`. An alias such as `Fallible<T>` needs
///   the option `result`. An error that depends on `T`, such as `T::Err`, has to be one that can be encoded.
/// - The future of an `AsyncFnOnce` is not known to be `Send`. Take a closure that returns a `BoxFuture` instead.
/// - In the closure of a timer or an input, pass an owned value for a generic parameter such as `S: Into<String>`.
/// - Wrap a listed type with a lifetime or a `dyn` in a struct of your own, in a protocol, in a constructor, and beside an `impl Trait`.
///   Otherwise rustc cannot prove that the caller's future is `Send`, and reports an implementation that is "not general enough".
///
/// # Protocols
/// On a trait, the attribute makes all methods callable through an `ActorRef<dyn Trait>`. An actor implements the trait
/// with `#[distributed_actor] impl Trait for Actor { .. }`, in the crate of the trait or of the actor. It then needs no
/// impl of its own. The options `system`, `name` and `crate` apply to traits, too, and `#[distributed(..)]` is needed
/// for options of a method alone.
///
/// The actor's own reference has the methods of its protocols, and a reference to a protocol has those of its
/// supertraits. `reentrant` on the impl lets its methods with `&self` interleave. An impl without the attribute is that
/// of an ordinary trait: it can be called directly, but not through a reference.
///
/// An impl may write `fn` for an `async fn` of the protocol. Called directly, it runs at once, and returns a future that is
/// ready. Keep `async fn` if the method has attributes beside docs, lints, `cfg` and `inline`, or returns a type of your own
/// that depends on a generic parameter.
///
/// A protocol may be generic, as in `trait Subscriber<E>`. The macro adds `Send + 'static` to its type parameters. An
/// actor may implement several instances. Their methods have different names on the wire, which contain the paths of the
/// type arguments, so a type that moves or is renamed makes another instance. An impl for all instances, such as
/// `impl<E> Subscriber<E> for Log`, is called through the protocol alone. Other nodes reach those of its instances into
/// which the actor's process has converted a local reference.
///
/// A protocol for any actor system takes it as a generic parameter: `#[distributed_actor(system = S)] trait
/// Greeter<S: ActorSystem = Node>`. A generic actor needs an impl of its own to implement protocols, which may be empty.
/// Write it before them, so that its reference has their methods.
///
/// If a method of a protocol has a `#[ctx]` parameter, only actors can implement the trait.
///
/// # Generic callers
/// Two options declare a trait beside the item, which generic code takes as its one bound.
///
#[doc = include_str!("generic_callers.md")]
///
/// # Borrowed parameters
///
/// | the method takes | what travels |
/// |---|---|
/// | `&str`, `Cow<'_, str>`, `impl AsRef<str>` | `String` |
/// | `&Path`, `impl AsRef<Path>` | `PathBuf` |
/// | `&[T]`, `impl AsRef<[T]>`, `impl IntoIterator<Item = T>` | `Vec<T>` |
/// | `&T`, `impl Into<T>` | `T` |
/// | any of these in an `Option`, a tuple, an array or a standard collection | the same with owned parts |
///
/// A borrowed `T` must be `Clone`. A method can change between a borrowed type and its owned type while older nodes
/// still call it. You may name lifetimes, and write `<S: Into<String>>` in place of `impl Into<String>`. The macro does
/// not see a reference behind a type alias. A method takes at most 12 parameters.
///
/// # Generated items
/// Beside an actor or a protocol `Shop`, the macro declares the proxy `ShopMethods`, to which `ActorRef<Shop>`
/// dereferences. If `Shop` is generic, it also declares the trait `ShopCodec`. All other names that you have not
/// chosen begin with two underscores.
///
/// For each method, a thunk unpacks the arguments, calls the method, and splits the result into a value or an error.
/// Local and remote calls use the same thunk, but only remote calls are encoded. The dispatch table `Shop::METHODS`
/// lists each method's id, types and thunk. Nodes dispatch by the 64-bit hash of the id, and tools find any method with
/// `MethodInfo::find`.
///
/// # Generic actors, and actors of other crates
/// To implement a protocol, such an actor needs its own impl under this attribute. For a generic actor, write that impl
/// before the impls of protocols, and give all of them the same bounds. If you do not, or if the actor is from another
/// crate, the impl of the protocol cannot be `reentrant`. You may also have to convert a reference with `.into()`
/// before you can call the protocol's methods.
///
/// If a generic actor's impl of a protocol has more bounds, or stands in another crate, convert one reference with
/// `.into()` before you hand the actor out. The node learns of the impl only then. Until then, `lookup` and remote
/// calls fail with `WrongType`.
///
/// If the return type of a method mentions a type parameter, its error is converted to text only if the type is written
/// as `Result<T, E>`, or with an alias that is named `Result`. If the parameter is bound by a trait of your own, write
/// such an alias with its crate, as in `anyhow::Result<T>`. An actor that is generic over its system must return an
/// error that serde can encode, an `io::Error`, an `anyhow::Error`, an `eyre::Report` or a
/// `Box<dyn Error + Send + Sync>`.
///
/// # Methods with the same name
/// If two methods of an actor and its protocols have the same name, a reference calls the actor's own method, or else
/// that of the first impl. To reach the other method, convert the reference to its protocol.
///
/// # Editors
/// rust-analyzer completes the methods of a reference, shows the types of calls, and jumps to the methods. It gets a
/// simpler expansion than rustc, so "Expand macro" does not show what is compiled. Some mistakes, such as a second impl
/// without `extend`, are explained only by `cargo check`. These limits apply to the editor alone:
///
/// - "Rename" and "Find references" miss the calls of a private method through references. Make it `pub(crate)` first.
/// - While a signature has a syntax error, references lack the methods of its impl. The same holds if `macro_rules!`
///   passes a pattern such as `A | B` for a parameter.
/// - Its experimental diagnostics report E0117 at the impl of a protocol for an actor of another crate.
/// - Of two methods with the same name, it may show another one than the reference calls.
/// - A reference may lack the methods of protocols and further impls if two of its actor's protocols are spelled alike,
///   or if a generic actor implements one protocol for all instances and another for a single one.
/// - If `distributed-actor` is a path dependency, rust-analyzer 1.95 may panic after a type is renamed. Restart it then.
/// - `rust-analyzer.procMacro.processes` has to stay at its default of 1.
/// - Until the editor restarts, the macro remembers each spelling of an impl's type and protocol, and of the name of the
///   first method under `extend`. Each adds a term to the expansions of that actor's newer impls.
///
/// # Constructors
/// `#[distributed(spawn)]` marks a constructor: a function without `self`, `async` or not, that returns `Self` or
/// `Result<Self, E>`. For `fn create(..)`, the macro generates `Actor::spawn_create(..)`. It returns a `Spawn`, which
/// can start the actor on any node. A constructor is found by its name. So in a generic impl, it lists the types for
/// the impl's parameters too: `#[distributed(spawn, for T in [u32, String])]`.
///
/// # Results of posts
/// `#[on_reply]` marks a method of an entity whose last parameter takes the result of a posted call. For
/// `fn charged(&mut self, cents: u64, result: Receipt)`, the macro generates `Self::reply_charged(cents)`, for
/// `ctx.post(..).then(..)`. No caller can call such a method. Keep its name while posts to it may be open.
///
/// # Hooks
/// The runtime calls methods under these attributes:
///
/// - `#[on_start]` runs before all other methods, and may fail.
/// - `#[on_stop]` runs when the actor stops in an orderly way, and receives the exit reason.
/// - `#[on_terminated]` runs when an actor has ended that this one watches with `ctx.monitor(..)`.
/// - `#[on_reminder]` runs at the time that an entity has set with `ctx.remind(..)`.
///
#[doc = include_str!("hooks.md")]
///
/// A hook may be async, and may take `#[ctx] ctx: &Context<Self>`. `#[on_start]` and `#[on_stop]` have 10 s each.
///
/// `#[on_stop]` does not run after a panic, a failed start or a kill. `#[on_stop(always)]` runs once in these cases, too, when the
/// state may be half changed. After a kill, or if a shutdown cuts a method short, it runs only up to its first await.
/// If the runtime or the node ends without a `shutdown`, a plain `fn` runs unless a method was cut short, and an `async fn` is skipped.
///
#[doc = include_str!("reentrant.md")]
#[doc(alias("service", "interface"))]
#[proc_macro_attribute]
pub fn distributed_actor(options: TokenStream, item: TokenStream) -> TokenStream {
    expand::distributed_actor(options.into(), item.into()).into()
}

/// Marks a distributed method of an `impl` under `#[distributed_actor]`.
///
/// That attribute removes this one. Anywhere else, it is an error.
#[proc_macro_attribute]
pub fn distributed(_options: TokenStream, item: TokenStream) -> TokenStream {
    expand::misplaced(item.into()).into()
}
