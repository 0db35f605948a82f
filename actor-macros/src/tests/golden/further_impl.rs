impl super::Shop {
    async fn find(
        &self,
        words: &[&str],
        by: impl Into<String>,
    ) -> Result<u64, &'static str> {
        panic!()
    }
    fn helper(&self) {}
}
#[allow(
    deprecated,
    missing_docs,
    missing_debug_implementations,
    nonstandard_style,
    unreachable_pub,
    unused,
    unused_qualifications,
    private_bounds,
    private_interfaces,
    unnameable_types,
    single_use_lifetimes,
    clippy::all,
    clippy::pedantic,
    clippy::nursery
)]
const _: () = {
    const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = {
        use ::distributed_actor::__macro::NoOwnImpl as _;
        <super::Shop>::__OWN_IMPL
    };
    const __IS_PLACED: ::core::primitive::bool = {
        const __HAS_OWN_IMPL: ::core::primitive::bool = __OWN_IMPL.is_of("Shop");
        ::distributed_actor::__macro::assert_own_impl::<
            super::Shop,
            ::distributed_actor::__macro::Flag<__HAS_OWN_IMPL>,
        >();
        true
    };
    const _: [(); __IS_PLACED as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<super::Shop, __IS_PLACED>;
    const __INDEX: ::core::primitive::usize = 0;
    const __EXTENSION: ::core::primitive::usize = 1 + 0;
    const __BEFORE: ::core::primitive::usize = <::distributed_actor::__macro::Extended<
        __Checked,
        { __EXTENSION - 1 },
    >>::UP_TO;
    const __START: ::core::primitive::usize = __OWN_IMPL.length + __BEFORE;
    use ::distributed_actor::__macro::NoExtension as _;
    type __LaterImpls = ::distributed_actor::__macro::Extended<
        __Checked,
        { __EXTENSION + 1 },
    >;
    type __JoinedTable<__Item> = ::distributed_actor::__macro::Joined<
        __Item,
        { 1usize + __LaterImpls::FROM },
    >;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedPart<0usize> for super::Shop {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedExtension<0usize> for super::Shop {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::ExtensionLength<__EXTENSION> for super::Shop {
        const UP_TO: ::core::primitive::usize = __BEFORE + 1usize;
        const FROM: ::core::primitive::usize = 1usize + __LaterImpls::FROM;
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Extension<__EXTENSION> for super::Shop {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Entry::<__Checked>::of::<__find>()],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Forward::<__Checked>::of::<__find>()],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(&[&__find_info], __LaterImpls::CALLED)
        }
            .items();
    }
    const _: () = ::distributed_actor::__macro::assert_extends::<
        __Checked,
        { __START + 1usize },
    >(<__Checked as ::distributed_actor::__macro::DistributedActor>::METHODS, __START);
    pub enum __Extension {}
    pub trait __View<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    >: ::distributed_actor::__macro::Viewed<__Called> {}
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    > __View<__Called, __Rest> for ::distributed_actor::__macro::Target<__Called> {}
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    > ::distributed_actor::__macro::View<__Called, __Rest> for __Extension {
        type Methods = dyn __View<__Called, __Rest>;
        #[inline]
        fn methods(
            __target: &::distributed_actor::__macro::Target<__Called>,
        ) -> &Self::Methods {
            __target
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
        __Next: ?::core::marker::Sized,
    > ::core::ops::Deref for dyn __View<__Called, __Rest>
    where
        for<'__any> __Rest: ::distributed_actor::__macro::Chain<
            __Called,
            Methods = __Next,
        >,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <__Rest as ::distributed_actor::__macro::Chain<
                __Called,
            >>::methods(::distributed_actor::__macro::Viewed::__target(self))
        }
    }
    impl<__Rest> dyn __View<super::Shop, __Rest> {
        fn find(
            &self,
            words: &[&str],
            by: impl Into<String>,
        ) -> ::distributed_actor::__macro::Call<'_, __find, super::Shop> {
            ::distributed_actor::__macro::Viewed::__target(self)
                .call::<
                    __find,
                >((
                    ::core::iter::IntoIterator::into_iter(words)
                        .map(|__item| ::std::borrow::ToOwned::to_owned((*__item)))
                        .collect::<::std::vec::Vec<_>>(),
                    ::core::convert::Into::<String>::into(by),
                ))
        }
    }
    #[doc(hidden)]
    impl<__Rest> dyn __View<super::Shop, __Rest>
    where
        for<'__any> ::distributed_actor::__macro::ActorRef<
            super::Shop,
        >: ::distributed_actor::__macro::PutDistributedOnTheMethod<super::Shop>,
    {
        #[inline]
        pub fn helper(&self) {}
    }
    #[automatically_derived]
    impl<__Viewed: ?::core::marker::Sized> ::distributed_actor::__macro::Part<__INDEX>
    for super::Shop
    where
        ::core::marker::PhantomData<
            __Extension,
        >: ::distributed_actor::__macro::Names<Type = __Viewed>,
    {
        type View = __Viewed;
        type Next = ::distributed_actor::__macro::Slot<{ __INDEX + 1 }>;
        const IS_REENTRANT: ::core::primitive::bool = false
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    super::Shop,
                    { __INDEX + 1 },
                >>::IS_REENTRANT
            };
    }
    #[doc(hidden)]
    enum __find {}
    static __find_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
            name: const {
                &::distributed_actor::__macro::Joined::<
                    _,
                    { __OWN_IMPL.prefix.len() + "::find".len() },
                >::new(__OWN_IMPL.prefix.as_bytes(), "::find".as_bytes())
            }
                .name(),
            module: __OWN_IMPL.module,
            actor: "Shop",
            method: "find",
            parameters: &[
                ::distributed_actor::__macro::Parameter {
                    name: "words",
                    ty: "Vec<String>",
                },
                ::distributed_actor::__macro::Parameter {
                    name: "by",
                    ty: "String",
                },
            ],
            result: "Result<u64, String>",
            error: ::core::option::Option::Some("String"),
            docs: "",
            signature: "(Vec<String>, String) -> Result<u64, String>",
            is_async: true,
            uses_context: false,
            completes: match __OWN_IMPL.completes {
                ::core::option::Option::Some(__it) => __it,
                _ => false,
            },
            is_urgent: false,
            constructs: false,
            is_exclusive: false,
            of_protocol: false,
            position: __START + 0usize,
        })
        .cancellable_if(
            ::core::matches!(__OWN_IMPL.completes, ::core::option::Option::Some(false)),
        );
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __find_info)
    }
    const __find_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<
                Result<u64, ::std::string::String>,
            >>::IS_RESULT
        };
        let _: [(); __IS_PLACED as ::core::primitive::usize];
        fn find<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                <__Checked as ::distributed_actor::__macro::Callable>::System,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = find::<::std::vec::Vec<::std::string::String>>;
        let _ = find::<String>;
        let _ = find::<
            <::distributed_actor::__macro::ReplyOf<
                Result<u64, ::std::string::String>,
                __IS_RESULT,
                __find_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = find::<
            <::distributed_actor::__macro::ReplyOf<
                Result<u64, ::std::string::String>,
                __IS_RESULT,
                __find_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        {
            fn find<__State: ::distributed_actor::__macro::SharedState>() {}
            let _ = find::<__Checked>;
        }
        __IS_RESULT
    };
    type __Checked_find<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __find_is_result },
    >;
    const __find_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn < < __Checked as
        ::distributed_actor::__macro::Callable > ::System >, Result < u64,
        ::std::string::String >, true
    );
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<super::Shop> for __find {
        type Args = __Checked_find<(::std::vec::Vec<::std::string::String>, String)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Result<u64, ::std::string::String>,
            { __find_is_result },
            { __find_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__find_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut super::Shop,
            __context: &'__call ::distributed_actor::__macro::Context<super::Shop>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, super::Shop>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1) = __arguments;
            async move {
                let __argument0 = ::core::iter::IntoIterator::into_iter((&__argument0))
                    .map(|__item| ::core::borrow::Borrow::<str>::borrow(__item))
                    .collect::<::std::vec::Vec<_>>();
                let __argument0 = ::std::vec::Vec::as_slice((&__argument0));
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<super::Shop>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Result<u64, ::std::string::String>,
                        { __find_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __find_error_form },
                    >>::returned(
                        ::core::result::Result::map_err(
                            <super::Shop>::find(__actor, __argument0, __argument1).await,
                            |__item| ::std::borrow::ToOwned::to_owned(__item),
                        ),
                    ),
                )
            }
        }
    }
};
