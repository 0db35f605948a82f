//! What all code that is generated for one impl or protocol shares.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, quote, quote_spanned};
use syn::{GenericParam, Generics, Ident, Type, WherePredicate, spanned::Spanned};

use super::numbers::{self, ImplSeries};
use crate::{
    editor,
    method_generics::ListedInstance,
    model::{Actor, ActorOptions, CfgCondition, Method},
    tokens,
};

/// The types, names and generics that the generated code of one impl or protocol repeats.
///
/// For a protocol there are three of these: one for its trait object, one for any actor that implements it, and one for
/// the trait object of any protocol that extends it.
#[derive(Clone)]
pub(crate) struct Common<'a> {
    pub(crate) actor: &'a Actor,
    /// The path of the `__macro` module.
    pub(crate) support: TokenStream,
    /// The actor's type.
    pub(crate) ty: TokenStream,
    /// An alias of the actor's type that depends on its checks. If they fail, rustc reports no further errors
    /// about code that uses the alias: see `assertions.rs`.
    pub(crate) checked: TokenStream,
    /// The type that the actor's traits are implemented for. It is the actor, except in a second own impl: see
    /// `own_impl.rs`.
    pub(crate) implementor: TokenStream,
    /// The number of this impl among the own impls for types of its name: see `numbers.rs`. `None` for a generic impl,
    /// a further impl and a protocol.
    pub(crate) number: Option<usize>,
    /// The chain of views that the proxy dereferences to: see `chain.rs`.
    pub(crate) chain: TokenStream,
    /// The index at which that chain begins, for an actor.
    pub(crate) first_part: usize,
    /// `true` if `ty` is a protocol's trait object, whose methods run on an actor of any type.
    pub(crate) is_object: bool,
    /// The type of the context that its methods get.
    pub(crate) context: TokenStream,
    pub(crate) system: TokenStream,
    /// The name of the proxy.
    pub(crate) proxy: Ident,
    /// The name of the codec trait, which only a generic impl or protocol has: see `generic.rs`.
    pub(crate) codec: Option<Ident>,
    /// The generics of the impl, without `Self`.
    pub(crate) generics: Generics,
    /// These generics, with the codec trait as an additional bound.
    pub(crate) bounded: Generics,
    /// The generics of the codec trait: those of the impl, without the lifetime of a protocol's object.
    pub(crate) codec_generics: Generics,
    /// The type that stands for the instance of a generic protocol: see `instance.rs`.
    pub(crate) instance: Option<TokenStream>,
    /// The names of the generic parameters.
    pub(crate) parameters: Vec<Ident>,
}

impl<'a> Common<'a> {
    /// Creates the value for an actor's own impl, and gives the impl its number.
    pub(crate) fn of_own_impl(actor: &'a Actor) -> Self {
        let mut common = Self::new(actor);
        let support = &common.support;
        let label = tokens::text(&actor.ty);
        if tokens::has_arguments(&actor.ty) {
            // Only the count matters: it shows later impls of protocols that the type has an own impl. All types of
            // this name share those impls' numbers, so this chain begins after the ones that are used.
            numbers::number(&actor.ident, ImplSeries::OwnImplsOfInstances, &label);
            common.first_part = numbers::count(&actor.ident, ImplSeries::PartsOfInstances);
        }
        let first_part = common.first_part;
        common.chain = quote!(#support::Slot<#first_part>);
        if common.codec.is_none() {
            common.number = Some(numbers::number(&actor.ident, ImplSeries::OwnImpls, &label));
            common.checked = quote!(__Checked);
        }
        if common.may_be_second_impl() {
            common.implementor = numbers::chosen(support, &quote!(__IS_ONLY));
        }
        common
    }

    pub(crate) fn new(actor: &'a Actor) -> Self {
        let options = &actor.options;
        let support = support(options);
        let ty = actor.ty.to_token_stream();
        // A further impl has the system of the own impl, which only the compiler knows.
        let is_extension = options.extend.is_some();
        let system = if is_extension {
            quote!(<__Checked as #support::Callable>::System)
        } else {
            tokens::without_self(system(options, &support), &ty)
        };
        let checked = if is_extension { quote!(__Checked) } else { ty.clone() };
        let name = tokens::plain_name(&actor.ident);
        let generics = without_self(&actor.generics, &ty);
        let context =
            if actor.is_protocol { quote!(#support::ProtocolContext) } else { quote!(#support::Context<#ty>) };
        let mut codec_generics = generics.clone();
        let is_lifetime = |parameter: &GenericParam| matches!(parameter, GenericParam::Lifetime(_));
        codec_generics.params = codec_generics.params.into_iter().filter(|parameter| !is_lifetime(parameter)).collect();
        let is_generic = !codec_generics.params.is_empty();
        let of_instance = tokens::parameter_names(&actor.instance_generics());
        let mut common = Self {
            instance: (!of_instance.is_empty()).then(|| quote!(__Instance<#(#of_instance),*>)),
            actor,
            checked,
            implementor: ty.clone(),
            number: None,
            chain: quote!(()),
            first_part: 0,
            is_object: actor.is_protocol,
            context,
            system,
            proxy: tokens::ident(&format!("{name}Methods"), actor.ident.span()),
            codec: is_generic.then(|| tokens::ident(&format!("{name}Codec"), actor.ident.span())),
            bounded: generics.clone(),
            parameters: tokens::parameter_names(&generics),
            generics,
            codec_generics,
            support,
            ty,
        };
        if let Some(bound) = common.bound(&common.ty) {
            common.bounded.make_where_clause().predicates.push(bound);
        }
        common
    }

    /// Returns `true` if an earlier own impl was for a type of the same name. Only the compiler can tell whether that
    /// is the same type, which is an error. The editor leaves that error to rustc.
    pub(crate) fn may_be_second_impl(&self) -> bool {
        !editor::is_active() && self.number.is_some_and(|number| number > 0)
    }

    /// Returns the generics with the bound that the state is `Send`. If it is not, rustc reports that once for the
    /// actor, and not for each impl with this bound.
    pub(crate) fn with_state(&self, generics: &Generics) -> Generics {
        let mut generics = generics.clone();
        let Self { support, ty, .. } = self;
        if self.number.is_some() {
            generics.make_where_clause().predicates.push(syn::parse_quote!(#ty: #support::AssumedSend));
        }
        generics
    }

    /// Returns [`checked`](Self::checked) with the position `at`.
    pub(crate) fn checked_at(&self, at: Span) -> TokenStream {
        tokens::located(self.checked.clone(), at)
    }

    /// Returns the marker type of `method`. A protocol's method has two variants, one for actors and one for trait
    /// objects, and this is the one that runs on `ty`.
    pub(crate) fn marker(&self, method: &Method) -> TokenStream {
        let support = &self.support;
        if self.actor.is_protocol && !self.is_object {
            self.marker_of(method, &quote!(#support::OnActor))
        } else if self.instance.is_some() {
            self.marker_of(method, &quote!(#support::OnObject))
        } else {
            let marker = MethodNames::of(method).marker;
            let (_, arguments, _) = method.generics.declared.split_for_impl();
            quote!(#marker #arguments)
        }
    }

    /// Returns the marker that the tables have for one instance of a method.
    pub(crate) fn marker_in_table(&self, method: &Method, instance: &ListedInstance<'_>) -> TokenStream {
        if method.takes_any_types() {
            return MethodNames::stand_in(method).into_token_stream();
        }
        let marker = self.marker(method);
        if method.has_lists() { self.spelled_out(instance.apply(marker)) } else { marker }
    }

    /// Returns the marker of one variant of a protocol's method. `kind` is `OnActor` or `OnObject`, or an alias of one.
    pub(crate) fn marker_of(&self, method: &Method, kind: &TokenStream) -> TokenStream {
        let marker = MethodNames::of(method).marker;
        let own = method.generics.names();
        match &self.instance {
            Some(instance) => quote!(#marker<#(#own,)* #kind, #instance>),
            None => quote!(#marker<#(#own,)* #kind>),
        }
    }

    /// Returns the owned types of a method's parameters, as a tuple that depends on the method's checks.
    pub(crate) fn arguments(&self, method: &Method) -> TokenStream {
        let checked = MethodNames::of(method).checked;
        let types = method.parameters().map(|parameter| self.spelled_out(&parameter.ty));
        let arguments = self.arguments_type(method, quote!((#(#types,)*)));
        quote!(#checked<#arguments>)
    }

    /// Returns the type of the arguments of `method`, given that of their `tuple`.
    pub(crate) fn arguments_type(&self, method: &Method, tuple: TokenStream) -> TokenStream {
        let support = &self.support;
        if method.options.local { quote!(#support::LocalArguments<#tuple>) } else { tuple }
    }

    /// Returns the value or the pattern of the arguments of `method`, given that of their `tuple`.
    pub(crate) fn arguments_value(&self, method: &Method, tuple: TokenStream) -> TokenStream {
        let support = &self.support;
        if method.options.local { quote!(#support::LocalArguments(#tuple)) } else { tuple }
    }

    /// Returns `true` if these types do not depend on the impl's generics, so that rustc can check them on their own.
    pub(crate) fn is_concrete(&self, tokens: impl ToTokens) -> bool {
        !tokens::mentions(tokens, &self.parameters) && !tokens::mentions(&self.system, &self.parameters)
    }

    /// Returns tokens from the user's code, with `Self` replaced by the actor's type.
    pub(crate) fn spelled_out(&self, tokens: impl ToTokens) -> TokenStream {
        tokens::without_self(tokens, &self.ty)
    }

    /// Returns the argument for a `#[ctx]` parameter whose type is a reference to `context`.
    pub(crate) fn context_argument(&self, context: &Type) -> TokenStream {
        let at = context.span();
        let ty = &self.ty;
        let context = self.spelled_out(context);
        let support = tokens::located(self.support.clone(), at);
        // With the user's span, the variable would have the hygiene of a `macro_rules!` around the impl.
        let variable = tokens::ident("__context", at);
        quote_spanned!(at=> <#context as #support::ContextParameter<#ty>>::of(#variable))
    }

    /// Returns a protocol's trait, with its generic arguments.
    pub(crate) fn protocol(&self) -> TokenStream {
        let ident = &self.actor.ident;
        let (_, arguments, _) = self.codec_generics.split_for_impl();
        quote!(#ident #arguments)
    }

    /// Returns the name of a protocol's hidden supertrait.
    pub(crate) fn object_name(&self) -> Ident {
        tokens::ident(&format!("__{}Object", tokens::plain_name(&self.actor.ident)), self.actor.ident.span())
    }

    /// Returns that supertrait, with its generic arguments.
    pub(crate) fn object_trait(&self) -> TokenStream {
        let ident = self.object_name();
        let (_, arguments, _) = self.codec_generics.split_for_impl();
        quote!(#ident #arguments)
    }

    /// Returns the trait that has the twin of a protocol's method, with its generic arguments.
    ///
    /// A trait object cannot have generic methods. So each has a generic trait, whose listed instances are supertraits.
    pub(crate) fn twin_trait(&self, method: &Method) -> TokenStream {
        if !method.is_generic() {
            return self.object_trait();
        }
        let name = self.twin_trait_name(method);
        let arguments = [method.generics.names(), tokens::parameter_names(&self.codec_generics)].concat();
        quote!(#name<#(#arguments),*>)
    }

    pub(crate) fn twin_trait_name(&self, method: &Method) -> Ident {
        tokens::ident(&format!("{}_{}", self.object_name(), method.name()), method.ident.span())
    }

    /// Returns the bound that the system of `actor` can encode the types of all methods. `None` if nothing is generic.
    pub(crate) fn bound(&self, actor: &TokenStream) -> Option<WherePredicate> {
        let support = &self.support;
        let codec = self.codec.as_ref()?;
        let (_, arguments, _) = self.codec_generics.split_for_impl();
        let system = &self.system;
        let requirement =
            if self.actor.is_protocol { quote!(RequirementIn<#system>) } else { quote!(RequirementOf<#actor>) };
        Some(syn::parse_quote!(#support::#requirement: #codec #arguments))
    }
}

/// The names of the items generated for one method.
pub(crate) struct MethodNames {
    /// The marker type of the method. A protocol's trait object has a method with this name.
    pub(crate) marker: Ident,
    /// The constant that is `true` if the method returns a `Result`. Its body has the method's checks.
    pub(crate) is_result: Ident,
    /// The alias `Name<T>`, which is `T` if the method's checks pass, and otherwise an error that rustc has reported.
    pub(crate) checked: Ident,
    /// The constant with the form in which the error travels.
    pub(crate) form: Ident,
}

impl MethodNames {
    pub(crate) fn of(method: &Method) -> Self {
        let name = method.name();
        let span = method.ident.span();
        Self {
            marker: tokens::ident(&format!("__{name}"), span),
            is_result: tokens::ident(&format!("__{name}_is_result"), span),
            checked: tokens::ident(&format!("__Checked_{name}"), span),
            form: tokens::ident(&format!("__{name}_error_form"), span),
        }
    }

    /// Returns the marker that stands in the tables for a method that takes any types.
    pub(crate) fn stand_in(method: &Method) -> Ident {
        tokens::ident(&format!("__StandIn_{}", method.name()), method.ident.span())
    }

    /// Returns the name of the static with the `MethodInfo` of one instance.
    pub(crate) fn info(method: &Method, instance: &ListedInstance<'_>) -> Ident {
        let number = if method.has_lists() { instance.index.to_string() } else { String::new() };
        tokens::ident(&format!("__{}_info{number}", method.name()), method.ident.span())
    }
}

/// Declares the marker of a method, as an enum that is never created. The name of a unit struct would also be a
/// pattern, so no variable could have that name.
pub(crate) fn declare_marker(common: &Common<'_>, method: &Method) -> TokenStream {
    let Method { visibility, condition, .. } = method;
    let MethodNames { marker, .. } = MethodNames::of(method);
    let support = &common.support;
    let own = unbounded(&method.generics.declared);
    let types = own.type_params().map(|parameter| &parameter.ident);
    let fields = quote!(#(::core::marker::PhantomData<fn(&#types)>,)*);
    let parameters = own.params.iter();
    let body = if common.instance.is_some() {
        quote!(<#(#parameters,)* __Kind, __Of> { __Impossible(#fields __Kind, __Of) })
    } else if common.actor.is_protocol {
        quote!(<#(#parameters,)* __Kind = #support::OnObject> { __Impossible(#fields __Kind) })
    } else if own.params.is_empty() {
        quote!({})
    } else {
        quote!(#own { __Impossible(#fields #support::Never) })
    };
    quote!(#[doc(hidden)] #condition #visibility enum #marker #body)
}

/// Returns the type of the future that runs a function of the user. If that is not `Send`, rustc points at this type:
/// from `first` to `last`.
pub(crate) fn future(output: &TokenStream, first: Span, last: Span) -> TokenStream {
    let bounds = quote_spanned!(first=> impl ::core::future::Future<Output = #output> + ::core::marker::Send +);
    quote_spanned!(last=> #bounds '__call)
}

/// Allows the lints that should not apply to generated code.
pub(crate) fn allow() -> TokenStream {
    quote! {
        #[allow(
            deprecated, missing_docs, missing_debug_implementations, nonstandard_style, unreachable_pub, unused,
            unused_qualifications, private_bounds, private_interfaces, unnameable_types, single_use_lifetimes,
            clippy::all, clippy::pedantic, clippy::nursery
        )]
    }
}

/// Returns the path of the module with the items that generated code uses.
pub(crate) fn support(options: &ActorOptions) -> TokenStream {
    let krate = options.krate.as_ref().map_or_else(|| quote!(::distributed_actor), ToTokens::to_token_stream);
    quote!(#krate::__macro)
}

/// Returns the actor system.
pub(crate) fn system(options: &ActorOptions, support: &TokenStream) -> TokenStream {
    options.system.as_ref().map_or_else(|| quote!(#support::DefaultSystem), ToTokens::to_token_stream)
}

impl ToTokens for CfgCondition {
    fn to_tokens(&self, tokens: &mut TokenStream) {
        let predicate = &self.0;
        quote!(#[cfg(#predicate)]).to_tokens(tokens);
    }
}

/// Returns the generics, with `Self` replaced in their bounds.
pub(crate) fn without_self(generics: &Generics, ty: &TokenStream) -> Generics {
    let parse = || -> syn::Result<Generics> {
        let clause = generics.where_clause.to_token_stream();
        let mut replaced: Generics = syn::parse2(tokens::without_self(generics, ty))?;
        replaced.where_clause = syn::parse2(tokens::without_self(clause, ty))?;
        Ok(replaced)
    };
    parse().unwrap_or_else(|_| generics.clone())
}

/// Returns the parameters without their bounds and defaults.
pub(crate) fn unbounded(generics: &Generics) -> Generics {
    let parameters = generics.params.iter().map(|parameter| match parameter {
        GenericParam::Type(syn::TypeParam { ident, .. }) => quote!(#ident: ?::core::marker::Sized),
        GenericParam::Const(syn::ConstParam { ident, ty, .. }) => quote!(const #ident: #ty),
        GenericParam::Lifetime(parameter) => quote!(#parameter),
    });
    if generics.params.is_empty() { Generics::default() } else { syn::parse_quote!(<#(#parameters),*>) }
}
