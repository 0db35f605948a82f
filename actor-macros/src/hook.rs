//! Hooks: methods that the runtime calls, for example at the start and the end of their actor.

use syn::{Attribute, FnArg, Ident, ImplItemFn, ReceiverKind, ReturnType, Type};

use crate::{
    attr,
    diagnostics::Errors,
    model::{Hook, HookArgument, HookEvent},
    tokens,
};

impl HookEvent {
    const ALL: [Self; 4] = [Self::Start, Self::Stop, Self::Terminated, Self::Reminder];

    pub(crate) fn attribute(self) -> &'static str {
        match self {
            Self::Start => attr::ON_START,
            Self::Stop => attr::ON_STOP,
            Self::Terminated => attr::ON_TERMINATED,
            Self::Reminder => attr::ON_REMINDER,
        }
    }

    /// Returns the parameters that the hook takes, as text, and their maximum number without the context.
    fn parameters(self) -> (&'static str, usize) {
        match self {
            Self::Start => ("no parameters but `#[ctx] ctx: &Context<Self>`", 0),
            Self::Stop => ("`reason: &ExitReason`, and no more", 1),
            Self::Terminated => ("`how: Terminated`, or `who: ActorId, how: Terminated`", 2),
            Self::Reminder => ("`name: &str`, and no more", 1),
        }
    }
}

/// Removes the attributes of hooks from a function. Returns the hook, if the function is a valid one.
pub(crate) fn take(function: &mut ImplItemFn, errors: &mut Errors) -> FoundHook {
    let mut found = Vec::new();
    for event in HookEvent::ALL {
        if let Some(attribute) = attr::take(&mut function.attrs, event.attribute()).pop() {
            found.push((event, attribute));
        }
    }
    let Some((event, attribute)) = found.first() else { return FoundHook::None };
    let before = errors.count();
    for (_, other) in found.iter().skip(1) {
        errors.at(other, "a method can have only one such attribute: write another method for this one");
    }
    if let Some(mark) = attr::take_marks(&mut function.attrs).first() {
        let other = attr::name_of_mark(mark);
        let name = event.attribute();
        errors.at(mark, format!("a method cannot be both `#[{other}]` and `#[{name}]`: remove one of them"));
    }
    let contexts = attr::take_contexts(&mut function.sig);
    let hook = read(function, *event, &contexts, attribute, errors);
    if errors.count() > before { FoundHook::Invalid } else { FoundHook::Hook(hook) }
}

/// The result of looking for a hook.
pub(crate) enum FoundHook {
    /// The function is not a hook.
    None,
    /// The function is an invalid hook. The errors have been reported.
    Invalid,
    Hook(Hook),
}

/// Checks the signature of a hook. The result is valid only if no error was added.
fn read(
    function: &ImplItemFn,
    event: HookEvent,
    contexts: &[Option<Attribute>],
    attribute: &Attribute,
    errors: &mut Errors,
) -> Hook {
    let signature = &function.sig;
    let name = event.attribute();
    let is_always = event == HookEvent::Stop && attribute.parse_args::<Ident>().is_ok_and(|option| option == "always");
    if !is_always && !matches!(attribute.meta, syn::Meta::Path(_)) {
        let options = if event == HookEvent::Stop { "only the option `always`" } else { "no options" };
        errors.at(attribute, format!("`#[{name}]` takes {options}"));
    }
    if !signature.generics.params.is_empty() {
        errors.at(&signature.generics, format!("a method under `#[{name}]` cannot be generic"));
    }
    let receiver = signature.receiver().map(|receiver| &receiver.kind);
    if !matches!(receiver, Some(ReceiverKind::Reference(_, None, _))) {
        errors.at(&signature.ident, format!("a method under `#[{name}]` needs `&mut self` or `&self`"));
    }
    if event != HookEvent::Start
        && let ReturnType::Type(_, ty) = &signature.output
    {
        errors.at(ty, format!("a method under `#[{name}]` returns nothing: remove the return type"));
    }
    let mut arguments = Vec::new();
    for (input, context) in signature.inputs.iter().zip(contexts) {
        let FnArg::Typed(input) = input else { continue };
        match (context, tokens::peeled(&input.ty)) {
            (Some(_), Type::Reference(reference)) if reference.mutability.is_none() => {
                arguments.push(HookArgument::Context(reference.elem.clone()));
            }
            (Some(_), ty) => {
                errors.at(ty, "a `#[ctx]` parameter must have the type `&Context<Self>`");
            }
            (None, _) => arguments.push(HookArgument::Value),
        }
    }
    let (expected, most) = event.parameters();
    if arguments.iter().filter(|argument| matches!(argument, HookArgument::Value)).count() > most {
        errors.at(&signature.inputs, format!("`#[{name}]` takes {expected}"));
    }
    Hook {
        event,
        ident: signature.ident.clone(),
        asynchronous: signature.asyncness.is_some(),
        is_always,
        is_exclusive: tokens::takes_mut_self(signature),
        arguments,
    }
}
