//! Expands a whole actor: the type of its proxy, and an unnamed block with everything else.

use proc_macro2::{Span, TokenStream};
use quote::quote;
use syn::WherePredicate;

use super::{
    assertions,
    common::{Common, allow},
    constructor, generic, message, method, on_reply, proxy, table,
};
use crate::{model::Actor, tokens};

/// Returns the bound that the user's own impl needs, if any, and the generated code.
pub(crate) fn expand(actor: &Actor) -> (Option<WherePredicate>, TokenStream) {
    let common = Common::new(actor);
    let allow = allow();
    let condition = actor.condition.as_ref();
    let proxy_type = proxy::declaration(&common);
    let codec = generic::codec_trait(&common);
    let proxy = proxy::implementation(&common);
    let methods = actor.methods.iter().enumerate().map(|(index, method)| method::expand(&common, index, method));
    let table = table::expand(&common);
    let messages = message::expand(&common);
    let constructors = actor.constructors.iter().map(|each| constructor::expand(&common, each));
    let replies = actor.replies.iter().map(|each| on_reply::expand(&common, each));
    let (one_impl, state) = (one_impl(&common), assertions::state(&common));
    let code = quote! {
        #one_impl

        #state

        #condition
        #allow
        #proxy_type

        #codec

        #condition
        #allow
        const _: () = {
            #proxy
            #(#methods)*
            #messages
            #table
            #(#constructors)*
            #(#replies)*
        };
    };
    (common.bound(&quote!(Self)), code)
}

/// Generates items that collide if another impl of the same actor defines them again. Their name says what to do. rustc
/// reports the type first, and the constant in whichever module the other impl is.
fn one_impl(common: &Common<'_>) -> TokenStream {
    let name = format!("__put_all_distributed_methods_of_{}_into_one_impl", tokens::plain_name(&common.actor.ident));
    let name = tokens::ident(&name, Span::call_site());
    let (declared, _, bounds) = common.generics.split_for_impl();
    let (ty, condition, allow) = (&common.ty, &common.actor.condition, allow());
    quote! {
        #condition
        #allow
        type #name = ();

        #condition
        #allow
        #[automatically_derived]
        impl #declared #ty #bounds {
            const #name: () = ();
        }
    }
}
