//! Checks for types that visibly cannot be sent. For all others, the generated code lets rustc decide.

use syn::{
    GenericArgument, Lifetime, ParenthesizedGenericArguments, TraitBound, Type, TypeFnPtr, TypeImplTrait,
    TypeParamBound, TypeReference, parse_quote,
    visit::{self, Visit},
    visit_mut::{self, VisitMut},
};

use crate::{
    attr::LOCAL,
    diagnostics::Errors,
    shape::{BorrowShape, Spelling, UsedAs, position},
    tokens::{has_arguments, is_named, last_segment, peeled, text},
};

/// The advice for a stream whose type is hidden or borrows. Any other stream gets it from rustc, in a note of `Codec`.
const USE_STREAMING: &str = "write `Streaming<Item>` for a stream, \
    and wrap one that owns its data with `Streaming::new` or `Streaming::from_results`";

/// Checks the type of a parameter. `kind` is the attribute of its method.
pub(crate) fn parameter(ty: &Type, kind: &str, errors: &mut Errors) {
    if let Type::Reference(reference) = peeled(ty)
        && is_named(&reference.elem, "Context")
        && has_arguments(&reference.elem)
    {
        errors.at(ty, "callers do not pass the context: mark it with `#[ctx]`, as in `#[ctx] ctx: &Context<Self>`");
        return;
    }
    remaining_borrows(ty, UsedAs::Parameter, kind == LOCAL, errors);
}

/// Checks the type of a result.
pub(crate) fn result(ty: &Type, kind: &str, errors: &mut Errors) {
    if let Type::Never(never) = peeled(ty) {
        errors.at(never, format!("a {kind} method cannot return `!`: remove the return type"));
        return;
    }
    remaining_borrows(ty, UsedAs::Result, kind == LOCAL, errors);
}

/// Reports what the owned form of a type still borrows.
fn remaining_borrows(ty: &Type, used_as: UsedAs, is_local: bool, errors: &mut Errors) {
    let owned = BorrowShape::of(ty, used_as).owned(Spelling::Plain, position(ty));
    Borrows { whole: &owned, used_as, is_local, errors }.visit_type(&owned);
}

/// Reports each reference, lifetime and `impl Trait` in a type.
struct Borrows<'a> {
    /// The type that is visited. The messages suggest its owned form.
    whole: &'a Type,
    used_as: UsedAs,
    /// `true` for a method under `#[local]`, which may pass whatever lives for `'static`.
    is_local: bool,
    errors: &'a mut Errors,
}

impl Borrows<'_> {
    /// Returns the reason why the type cannot borrow, with which a message begins.
    fn travels(&self) -> &'static str {
        match self.used_as {
            UsedAs::Parameter => "a parameter is sent to the actor, and the macro does not know how to copy this one",
            UsedAs::Result => "a result is sent to the caller, so it cannot be borrowed",
        }
    }
}

impl<'ast> Visit<'ast> for Borrows<'_> {
    fn visit_type(&mut self, ty: &'ast Type) {
        if !is_stream(ty) {
            visit::visit_type(self, ty);
            return;
        }
        // The name of the type chooses only the advice, and not whether the type is refused.
        let mut found = Errors::default();
        visit::visit_type(&mut Borrows { errors: &mut found, ..*self }, ty);
        if found.count() > 0 {
            self.errors.at(ty, USE_STREAMING);
        }
    }

    fn visit_type_reference(&mut self, reference: &'ast TypeReference) {
        let mut owned = self.whole.clone();
        MakeOwned.visit_type_mut(&mut owned);
        let travels = self.travels();
        let owned = text(&owned);
        let is_static = reference.lifetime.as_ref().is_some_and(|lifetime| lifetime.ident == "static");
        if is_static && self.is_local {
            self.visit_type(&reference.elem);
            return;
        }
        let message = match (self.used_as, reference.mutability, peeled(&reference.elem)) {
            (UsedAs::Parameter, Some(_), _) => {
                format!(
                    "the actor gets a copy, and cannot change the caller's value: write `{owned}`, and return what has changed"
                )
            }
            (_, _, Type::TraitObject(_)) if self.is_local => {
                "a trait object cannot be lent to a call: put it into a `Box` or an `Arc`".to_owned()
            }
            (_, _, Type::TraitObject(_)) => "a trait object cannot be sent: write a type".to_owned(),
            (UsedAs::Parameter, None, _) if is_static => {
                format!("an argument is lent only for the call: remove `'static`, or write `{owned}` to keep it")
            }
            _ => format!("{travels}: write `{owned}`"),
        };
        self.errors.at(reference, message);
    }

    fn visit_lifetime(&mut self, lifetime: &'ast Lifetime) {
        if lifetime.ident != "static" {
            self.errors.at(lifetime, format!("{}: write an owned type", self.travels()));
        }
    }

    fn visit_type_impl_trait(&mut self, ty: &'ast TypeImplTrait) {
        let message = match (self.used_as, output_of_future(ty)) {
            (UsedAs::Parameter, _) | (UsedAs::Result, None) if self.is_local => {
                "a call needs one known type: write it instead of `impl Trait`, or `Box<dyn Trait + Send>`".into()
            }
            (UsedAs::Parameter, _) => {
                "the actor must know the type that it gets: write one, or `impl Into<Type>`".into()
            }
            (UsedAs::Result, Some(output)) => format!("write `async fn` and `-> {}`, without the future", text(output)),
            (UsedAs::Result, None) => "the caller must know the type: write it instead of `impl Trait`".into(),
        };
        self.errors.at(ty, message);
    }

    /// A bound with `for<'a>` borrows nothing.
    fn visit_trait_bound(&mut self, bound: &'ast TraitBound) {
        if bound.lifetimes.is_none() {
            self.visit_path(&bound.path);
        }
    }

    /// The types in function signatures are not sent, so they may be borrowed.
    fn visit_type_fn_ptr(&mut self, _: &'ast TypeFnPtr) {}
    fn visit_parenthesized_generic_arguments(&mut self, _: &'ast ParenthesizedGenericArguments) {}
}

/// Returns `true` for `impl Stream`, `dyn Stream` and their relatives in the crate `futures`.
fn is_stream(ty: &Type) -> bool {
    let bounds = match ty {
        Type::ImplTrait(it) => &it.bounds,
        Type::TraitObject(it) => &it.bounds,
        _ => return is_named(ty, "BoxStream") || is_named(ty, "LocalBoxStream"),
    };
    bounds.iter().any(|bound| {
        let TypeParamBound::Trait(bound) = bound else { return false };
        bound.path.segments.last().is_some_and(|last| last.ident == "Stream" || last.ident == "TryStream")
    })
}

/// Replaces each reference by an owned type, for the suggestion in a message.
struct MakeOwned;

impl VisitMut for MakeOwned {
    fn visit_type_mut(&mut self, ty: &mut Type) {
        visit_mut::visit_type_mut(self, ty);
        let Type::Reference(reference) = ty else { return };
        let elem = &reference.elem;
        *ty = match peeled(elem) {
            Type::Slice(slice) => {
                let elem = &slice.elem;
                parse_quote!(Vec<#elem>)
            }
            other => match last_segment(other).map(|segment| segment.ident.to_string()).as_deref() {
                Some("str") => parse_quote!(String),
                Some("Path") => parse_quote!(PathBuf),
                Some("OsStr") => parse_quote!(OsString),
                Some("CStr") => parse_quote!(CString),
                _ => other.clone(),
            },
        };
    }
}

/// Returns the `T` of an `impl Future<Output = T>`.
pub(crate) fn output_of_future(ty: &TypeImplTrait) -> Option<&Type> {
    struct FutureOutput<'ast>(Option<&'ast Type>);
    impl<'ast> Visit<'ast> for FutureOutput<'ast> {
        fn visit_generic_argument(&mut self, argument: &'ast GenericArgument) {
            if let GenericArgument::AssocType(assoc) = argument
                && assoc.ident == "Output"
            {
                self.0 = Some(&assoc.ty);
            }
        }
    }
    let is_future = |bound: &TypeParamBound| match bound {
        TypeParamBound::Trait(bound) => bound.path.segments.last().is_some_and(|segment| segment.ident == "Future"),
        _ => false,
    };
    let future = ty.bounds.iter().find(|bound| is_future(bound))?;
    let mut output = FutureOutput(None);
    output.visit_type_param_bound(future);
    output.0
}
