impl<S: ActorSystem, T: Clone + Send + 'static, const N: usize> Cache<S, T, N>
where
    Self: Sized,
    actors::__macro::RequirementOf<Self>: CacheCodec<S, T, N>,
{
    async fn get(&self, key: String) -> Result<T, Missing> {
        panic!()
    }
    #[cfg(feature = "more")]
    fn peers(&mut self, of: ActorRef<Self>) -> Found<T> {
        panic!()
    }
    async fn warm_up(&mut self, ctx: &Context<Self>) -> Result<(), WarmUpError> {
        panic!()
    }
    fn flush(&mut self, reason: &ExitReason) {
        panic!()
    }
    async fn peer_gone(&mut self, who: ActorId, ctx: &Context<Self>, how: Terminated) {
        panic!()
    }
    fn reminded(&mut self, name: &str) {
        panic!()
    }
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
type __put_all_distributed_methods_of_Cache_into_one_impl = ();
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
#[automatically_derived]
impl<S: ActorSystem, T: Clone + Send + 'static, const N: usize> Cache<S, T, N>
where
    Cache<S, T, N>: Sized,
{
    const __put_all_distributed_methods_of_Cache_into_one_impl: () = ();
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
/// The distributed methods of `Cache`, which are called through its references.
pub struct CacheMethods<S: ActorSystem, T: Clone + Send + 'static, const N: usize>(
    actors::__macro::Target<Cache<S, T, N>>,
)
where
    Cache<S, T, N>: Sized;
/// The codecs that a system must have to run `Cache`.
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
pub trait CacheCodec<
    S: ActorSystem,
    T: Clone + Send + 'static,
    const N: usize,
>: actors::__macro::Codec<
        String,
    > + actors::__macro::CodecOf<
        actors::__macro::ReplyOf<
            Result<T, Missing>,
            true,
            {
                actors::__macro::error_form!(
                    actors::__macro::Postcard, ::core::result::Result < (), Missing >,
                    false
                )
            },
        >,
    > + __CacheCodec_peers<S, T, N>
where
    Cache<S, T, N>: Sized,
{}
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
#[automatically_derived]
impl<
    S: ActorSystem,
    T: Clone + Send + 'static,
    const N: usize,
    __Requirement,
> CacheCodec<S, T, N> for __Requirement
where
    Cache<S, T, N>: Sized,
    __Requirement: actors::__macro::Codec<String>
        + actors::__macro::CodecOf<
            actors::__macro::ReplyOf<
                Result<T, Missing>,
                true,
                {
                    actors::__macro::error_form!(
                        actors::__macro::Postcard, ::core::result::Result < (), Missing
                        >, false
                    )
                },
            >,
        > + __CacheCodec_peers<S, T, N>,
{}
#[doc(hidden)]
#[cfg(feature = "more")]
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
pub trait __CacheCodec_peers<
    S: ActorSystem,
    T: Clone + Send + 'static,
    const N: usize,
>: actors::__macro::Codec<
        ActorRef<Cache<S, T, N>>,
    > + actors::__macro::CodecOf<actors::__macro::ReplyOf<Found<T>, true, { 0 }>>
where
    Cache<S, T, N>: Sized,
{}
#[cfg(feature = "more")]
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
#[automatically_derived]
impl<
    S: ActorSystem,
    T: Clone + Send + 'static,
    const N: usize,
    __Requirement,
> __CacheCodec_peers<S, T, N> for __Requirement
where
    Cache<S, T, N>: Sized,
    __Requirement: actors::__macro::Codec<ActorRef<Cache<S, T, N>>>
        + actors::__macro::CodecOf<actors::__macro::ReplyOf<Found<T>, true, { 0 }>>,
{}
#[doc(hidden)]
#[cfg(not(feature = "more"))]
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
pub trait __CacheCodec_peers<S: ActorSystem, T: Clone + Send + 'static, const N: usize>
where
    Cache<S, T, N>: Sized,
{}
#[cfg(not(feature = "more"))]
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
#[automatically_derived]
impl<
    S: ActorSystem,
    T: Clone + Send + 'static,
    const N: usize,
    __Requirement,
> __CacheCodec_peers<S, T, N> for __Requirement
where
    Cache<S, T, N>: Sized,
{}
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
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::Callable for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
    {
        type System = S;
        type Methods = CacheMethods<S, T, N>;
        type Message = actors::__macro::Never;
        type Context = actors::__macro::Context<Cache<S, T, N>>;
        const CALLED: &'static [&'static actors::__macro::MethodInfo] = &[
            &__get_info,
            #[cfg(feature = "more")]
            &__peers_info,
        ];
    }
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::Proxy<Cache<S, T, N>> for CacheMethods<S, T, N>
    where
        Cache<S, T, N>: Sized,
    {
        fn new(target: actors::__macro::Target<Cache<S, T, N>>) -> Self {
            Self(target)
        }
        fn target(&self) -> &actors::__macro::Target<Cache<S, T, N>> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
        __Next: ?::core::marker::Sized,
    > ::core::ops::Deref for CacheMethods<S, T, N>
    where
        Cache<S, T, N>: Sized,
        for<'__any> actors::__macro::Slot<
            0usize,
        >: actors::__macro::Chain<Cache<S, T, N>, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <actors::__macro::Slot<
                0usize,
            > as actors::__macro::Chain<Cache<S, T, N>>>::methods(&self.0)
        }
    }
    impl<S: ActorSystem, T: Clone + Send + 'static, const N: usize> CacheMethods<S, T, N>
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {
        fn get(&self, key: String) -> actors::__macro::Call<'_, __get, Cache<S, T, N>> {
            self.0.call::<__get>((key,))
        }
        #[cfg(feature = "more")]
        fn peers(
            &self,
            of: ActorRef<Cache<S, T, N>>,
        ) -> actors::__macro::Call<'_, __peers, Cache<S, T, N>> {
            self.0.call::<__peers>((of,))
        }
    }
    #[doc(hidden)]
    impl<S: ActorSystem, T: Clone + Send + 'static, const N: usize> CacheMethods<S, T, N>
    where
        Cache<S, T, N>: Sized,
        for<'__any> actors::__macro::ActorRef<
            Cache<S, T, N>,
        >: actors::__macro::PutDistributedOnTheMethod<Cache<S, T, N>>,
    {
        #[inline]
        pub fn warm_up(&self) {}
        #[inline]
        pub fn flush(&self) {}
        #[inline]
        pub fn peer_gone(&self) {}
        #[inline]
        pub fn reminded(&self) {}
    }
    #[doc(hidden)]
    enum __get {}
    static __get_info: actors::__macro::MethodInfo = actors::__macro::MethodInfo::new(actors::__macro::MethodParts {
            name: ::core::concat!(
                ::core::concat!(::core::module_path!(), "::Cache"), "::get"
            ),
            module: ::core::module_path!(),
            actor: "Cache",
            method: "get",
            parameters: &[
                actors::__macro::Parameter {
                    name: "key",
                    ty: "String",
                },
            ],
            result: "Result<T, Missing>",
            error: ::core::option::Option::Some("Missing"),
            docs: "",
            signature: "(String) -> Result<T, Missing>",
            is_async: true,
            uses_context: false,
            completes: false,
            is_urgent: false,
            constructs: false,
            is_exclusive: false,
            of_protocol: false,
            position: 0usize,
        })
        .with_error_rules(
            actors::__macro::error_rules!(
                ::core::result::Result < (), Missing >, actors::__macro::Postcard
            ),
        );
    actors::__macro::inventory::submit! {
        actors::__macro::Registered(& __get_info)
    }
    const __get_is_result: ::core::primitive::bool = true;
    type __Checked_get<__Type> = actors::__macro::Checked<__Type, { __get_is_result }>;
    const __get_error_form: ::core::primitive::u8 = actors::__macro::error_form!(
        actors::__macro::Postcard, ::core::result::Result < (), Missing >, false
    );
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::Method<Cache<S, T, N>> for __get
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {
        type Args = __Checked_get<(String,)>;
        type Reply = actors::__macro::ReplyOf<
            Result<T, Missing>,
            { __get_is_result },
            { __get_error_form },
        >;
        const INFO: &'static actors::__macro::MethodInfo = &__get_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut Cache<S, T, N>,
            __context: &'__call actors::__macro::Context<Cache<S, T, N>>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = actors::__macro::Returned<Self, Cache<S, T, N>>,
        > + ::core::marker::Send + '__call {
            {
                fn get<__State: actors::__macro::SharedState>() {}
                let _ = get::<Cache<S, T, N>>;
            }
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as actors::__macro::Reply<
                    actors::__macro::RequirementOf<Cache<S, T, N>>,
                >>::split(
                    <actors::__macro::As<
                        Result<T, Missing>,
                        { __get_is_result },
                    > as actors::__macro::InForm<
                        { __get_error_form },
                    >>::returned(<Cache<S, T, N>>::get(__actor, __argument0).await),
                )
            }
        }
    }
    #[doc(hidden)]
    #[cfg(feature = "more")]
    enum __peers {}
    #[cfg(feature = "more")]
    static __peers_info: actors::__macro::MethodInfo = actors::__macro::MethodInfo::new(actors::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Cache"), "::peers"
        ),
        module: ::core::module_path!(),
        actor: "Cache",
        method: "peers",
        parameters: &[
            actors::__macro::Parameter {
                name: "of",
                ty: "ActorRef<Self>",
            },
        ],
        result: "Found<T>",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(ActorRef<Self>) -> Found<T>",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 1usize,
    });
    #[cfg(feature = "more")]
    actors::__macro::inventory::submit! {
        actors::__macro::Registered(& __peers_info)
    }
    #[cfg(feature = "more")]
    const __peers_is_result: ::core::primitive::bool = true;
    #[cfg(feature = "more")]
    type __Checked_peers<__Type> = actors::__macro::Checked<
        __Type,
        { __peers_is_result },
    >;
    #[cfg(feature = "more")]
    const __peers_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    #[cfg(feature = "more")]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::Method<Cache<S, T, N>> for __peers
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {
        type Args = __Checked_peers<(ActorRef<Cache<S, T, N>>,)>;
        type Reply = actors::__macro::ReplyOf<
            Found<T>,
            { __peers_is_result },
            { __peers_error_form },
        >;
        const INFO: &'static actors::__macro::MethodInfo = &__peers_info;
        fn invoke<'__call>(
            __actor: &'__call mut Cache<S, T, N>,
            __context: &'__call actors::__macro::Context<Cache<S, T, N>>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = actors::__macro::Returned<Self, Cache<S, T, N>>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            ::core::future::ready(
                <Self::Reply as actors::__macro::Reply<
                    actors::__macro::RequirementOf<Cache<S, T, N>>,
                >>::split(<Cache<S, T, N>>::peers(__actor, __argument0)),
            )
        }
    }
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::DistributedActor for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {
        type __IsExclusive = actors::__macro::Flag<true>;
        const METHODS: &'static [actors::__macro::Entry<Self>] = &[
            actors::__macro::Entry::<Cache<S, T, N>>::of::<__get>(),
            #[cfg(feature = "more")]
            actors::__macro::Entry::<Cache<S, T, N>>::of::<__peers>(),
        ];
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use actors::__macro::NoParts as _;
            <actors::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Cache",
        );
        const __IS_GENERIC: ::core::primitive::bool = true;
        const __FIND_PROTOCOLS: ::core::option::Option<actors::__macro::FindProtocols> = ::core::option::Option::Some(
            actors::__macro::find_protocols!(Self),
        );
        const __STORED: ::core::option::Option<actors::__macro::StoredType> = {
            use actors::__macro::NotStored as _;
            <actors::__macro::MaybeStored<Cache<S, T, N>>>::STORED
        };
        const HAS_ON_START: ::core::primitive::bool = true;
        fn __on_start<'__call>(
            &'__call mut self,
            __context: &'__call actors::__macro::Context<Self>,
        ) -> impl ::core::future::Future<
            Output = ::core::result::Result<(), actors::__macro::ExitReason>,
        > + ::core::marker::Send + '__call {
            async move {
                actors::__macro::StartOutcome::outcome(
                    <Cache<
                        S,
                        T,
                        N,
                    >>::warm_up(
                            self,
                            <Context<
                                Cache<S, T, N>,
                            > as actors::__macro::ContextParameter<
                                Cache<S, T, N>,
                            >>::of(__context),
                        )
                        .await,
                )
            }
        }
        const HAS_ON_STOP: ::core::primitive::bool = true;
        const STOP_HOOK: actors::__macro::StopHookForm = actors::__macro::StopHookForm {
            is_always: false,
            is_async: false,
            is_exclusive: true,
        };
        fn __on_stop<'__call>(
            &'__call mut self,
            __context: &'__call actors::__macro::Context<Self>,
            __reason: &'__call actors::__macro::ExitReason,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move { <Cache<S, T, N>>::flush(self, __reason) }
        }
        fn __on_terminated<'__call>(
            &'__call mut self,
            __context: &'__call actors::__macro::Context<Self>,
            __who: actors::__macro::IdOf<Self>,
            __how: actors::__macro::Terminated,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move {
                <Cache<
                    S,
                    T,
                    N,
                >>::peer_gone(
                        self,
                        __who,
                        <Context<
                            Cache<S, T, N>,
                        > as actors::__macro::ContextParameter<
                            Cache<S, T, N>,
                        >>::of(__context),
                        __how,
                    )
                    .await
            }
        }
        const HAS_ON_REMINDER: ::core::primitive::bool = true;
        fn __on_reminder<'__call>(
            &'__call mut self,
            __context: &'__call actors::__macro::Context<Self>,
            __name: &'__call ::core::primitive::str,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move { <Cache<S, T, N>>::reminded(self, __name) }
        }
    }
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::Mark<actors::__macro::OwnImpl> for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
    {}
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::MethodList for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {
        const FORWARDS: &'static [actors::__macro::Forward<Self>] = &[
            actors::__macro::Forward::<Cache<S, T, N>>::of::<__get>(),
            #[cfg(feature = "more")]
            actors::__macro::Forward::<Cache<S, T, N>>::of::<__peers>(),
        ];
    }
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::TerminationHandler for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {}
    #[automatically_derived]
    impl<
        S: ActorSystem,
        T: Clone + Send + 'static,
        const N: usize,
    > actors::__macro::ReminderHandler for Cache<S, T, N>
    where
        Cache<S, T, N>: Sized,
        actors::__macro::RequirementOf<Cache<S, T, N>>: CacheCodec<S, T, N>,
    {}
    const __hashes: &[::core::primitive::u64] = &[
        __get_info.hash(),
        #[cfg(feature = "more")]
        __peers_info.hash(),
    ];
    #[cfg(feature = "more")]
    const _: () = actors::__macro::assert_new_name(__hashes, __peers_info.position());
};
