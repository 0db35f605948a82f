impl<S: ActorSystem> Elector<S>
where
    ::distributed_actor::__macro::RequirementOf<Self>: ElectorCodec<S>,
{
    async fn elect(&mut self, candidate: u64) -> bool {
        true
    }
    fn meet(
        &mut self,
        peers: Vec<ActorRef<Self>>,
    ) -> Result<ActorRef<Elector<S>>, String> {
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
type __put_all_distributed_methods_of_Elector_into_one_impl = ();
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
impl<S: ActorSystem> Elector<S> {
    const __put_all_distributed_methods_of_Elector_into_one_impl: () = ();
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
/// The distributed methods of `Elector`, which are called through its references.
pub struct ElectorMethods<S: ActorSystem>(
    ::distributed_actor::__macro::Target<Elector<S>>,
);
/// The codecs that a system must have to run `Elector`.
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
pub trait ElectorCodec<
    S: ActorSystem,
>: ::distributed_actor::__macro::Codec<
        u64,
    > + ::distributed_actor::__macro::CodecOf<
        ::distributed_actor::__macro::ReplyOf<
            bool,
            {
                use ::distributed_actor::__macro::NotResult as _;
                <::distributed_actor::__macro::Probe<bool>>::IS_RESULT
            },
            {
                ::distributed_actor::__macro::error_form!(
                    ::distributed_actor::__macro::Postcard, bool, false
                )
            },
        >,
    > + ::distributed_actor::__macro::Codec<
        Vec<ActorRef<Elector<S>>>,
    > + ::distributed_actor::__macro::CodecOf<
        ::distributed_actor::__macro::ReplyOf<
            Result<ActorRef<Elector<S>>, String>,
            true,
            {
                ::distributed_actor::__macro::error_form!(
                    ::distributed_actor::__macro::Postcard, ::core::result::Result < (),
                    String >, false
                )
            },
        >,
    > {}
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
impl<S: ActorSystem, __Requirement> ElectorCodec<S> for __Requirement
where
    __Requirement: ::distributed_actor::__macro::Codec<u64>
        + ::distributed_actor::__macro::CodecOf<
            ::distributed_actor::__macro::ReplyOf<
                bool,
                {
                    use ::distributed_actor::__macro::NotResult as _;
                    <::distributed_actor::__macro::Probe<bool>>::IS_RESULT
                },
                {
                    ::distributed_actor::__macro::error_form!(
                        ::distributed_actor::__macro::Postcard, bool, false
                    )
                },
            >,
        > + ::distributed_actor::__macro::Codec<Vec<ActorRef<Elector<S>>>>
        + ::distributed_actor::__macro::CodecOf<
            ::distributed_actor::__macro::ReplyOf<
                Result<ActorRef<Elector<S>>, String>,
                true,
                {
                    ::distributed_actor::__macro::error_form!(
                        ::distributed_actor::__macro::Postcard, ::core::result::Result <
                        (), String >, false
                    )
                },
            >,
        >,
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
    impl<S: ActorSystem> ::distributed_actor::__macro::Callable for Elector<S> {
        type System = S;
        type Methods = ElectorMethods<S>;
        type Message = ::distributed_actor::__macro::Never;
        type Context = ::distributed_actor::__macro::Context<Elector<S>>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = &[
            &__elect_info,
            &__meet_info,
        ];
    }
    #[automatically_derived]
    impl<S: ActorSystem> ::distributed_actor::__macro::Proxy<Elector<S>>
    for ElectorMethods<S> {
        fn new(target: ::distributed_actor::__macro::Target<Elector<S>>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Elector<S>> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<S: ActorSystem, __Next: ?::core::marker::Sized> ::core::ops::Deref
    for ElectorMethods<S>
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Elector<S>, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Elector<S>>>::methods(&self.0)
        }
    }
    impl<S: ActorSystem> ElectorMethods<S>
    where
        ::distributed_actor::__macro::RequirementOf<Elector<S>>: ElectorCodec<S>,
    {
        fn elect(
            &self,
            candidate: u64,
        ) -> ::distributed_actor::__macro::Call<'_, __elect, Elector<S>> {
            self.0.call::<__elect>((candidate,))
        }
        fn meet(
            &self,
            peers: Vec<ActorRef<Elector<S>>>,
        ) -> ::distributed_actor::__macro::Call<'_, __meet, Elector<S>> {
            self.0.call::<__meet>((peers,))
        }
    }
    #[doc(hidden)]
    enum __elect {}
    static __elect_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Elector"), "::elect"
        ),
        module: ::core::module_path!(),
        actor: "Elector",
        method: "elect",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "candidate",
                ty: "u64",
            },
        ],
        result: "bool",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(u64) -> bool",
        is_async: true,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 0usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __elect_info)
    }
    const __elect_is_result: ::core::primitive::bool = {
        use ::distributed_actor::__macro::NotResult as _;
        <::distributed_actor::__macro::Probe<bool>>::IS_RESULT
    };
    type __Checked_elect<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __elect_is_result },
    >;
    const __elect_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::Postcard, bool, false
    );
    #[automatically_derived]
    impl<S: ActorSystem> ::distributed_actor::__macro::Method<Elector<S>> for __elect
    where
        ::distributed_actor::__macro::RequirementOf<Elector<S>>: ElectorCodec<S>,
    {
        type Args = __Checked_elect<(u64,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            bool,
            { __elect_is_result },
            { __elect_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__elect_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut Elector<S>,
            __context: &'__call ::distributed_actor::__macro::Context<Elector<S>>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Elector<S>>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Elector<S>>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        bool,
                        { __elect_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __elect_error_form },
                    >>::returned(<Elector<S>>::elect(__actor, __argument0).await),
                )
            }
        }
    }
    #[doc(hidden)]
    enum __meet {}
    static __meet_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Elector"), "::meet"
        ),
        module: ::core::module_path!(),
        actor: "Elector",
        method: "meet",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "peers",
                ty: "Vec<ActorRef<Self>>",
            },
        ],
        result: "Result<ActorRef<Elector<S>>, String>",
        error: ::core::option::Option::Some("String"),
        docs: "",
        signature: "(Vec<ActorRef<Self>>) -> Result<ActorRef<Elector<S>>, String>",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 1usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __meet_info)
    }
    const __meet_is_result: ::core::primitive::bool = true;
    type __Checked_meet<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __meet_is_result },
    >;
    const __meet_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::Postcard, ::core::result::Result < (), String >,
        false
    );
    #[automatically_derived]
    impl<S: ActorSystem> ::distributed_actor::__macro::Method<Elector<S>> for __meet
    where
        ::distributed_actor::__macro::RequirementOf<Elector<S>>: ElectorCodec<S>,
    {
        type Args = __Checked_meet<(Vec<ActorRef<Elector<S>>>,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Result<ActorRef<Elector<S>>, String>,
            { __meet_is_result },
            { __meet_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__meet_info;
        fn invoke<'__call>(
            __actor: &'__call mut Elector<S>,
            __context: &'__call ::distributed_actor::__macro::Context<Elector<S>>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Elector<S>>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            ::core::future::ready(
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Elector<S>>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Result<ActorRef<Elector<S>>, String>,
                        { __meet_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __meet_error_form },
                    >>::returned(<Elector<S>>::meet(__actor, __argument0)),
                ),
            )
        }
    }
    #[automatically_derived]
    impl<S: ActorSystem> ::distributed_actor::__macro::DistributedActor for Elector<S>
    where
        ::distributed_actor::__macro::RequirementOf<Elector<S>>: ElectorCodec<S>,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = &[
            ::distributed_actor::__macro::Entry::<Elector<S>>::of::<__elect>(),
            ::distributed_actor::__macro::Entry::<Elector<S>>::of::<__meet>(),
        ];
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Elector",
        );
        const __IS_GENERIC: ::core::primitive::bool = true;
        const __FIND_PROTOCOLS: ::core::option::Option<
            ::distributed_actor::__macro::FindProtocols,
        > = ::core::option::Option::Some(
            ::distributed_actor::__macro::find_protocols!(Self),
        );
    }
    #[automatically_derived]
    impl<
        S: ActorSystem,
    > ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Elector<S> {}
    #[automatically_derived]
    impl<S: ActorSystem> ::distributed_actor::__macro::MethodList for Elector<S>
    where
        ::distributed_actor::__macro::RequirementOf<Elector<S>>: ElectorCodec<S>,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = &[
            ::distributed_actor::__macro::Forward::<Elector<S>>::of::<__elect>(),
            ::distributed_actor::__macro::Forward::<Elector<S>>::of::<__meet>(),
        ];
    }
    const __hashes: &[::core::primitive::u64] = &[
        __elect_info.hash(),
        __meet_info.hash(),
    ];
    const _: () = ::distributed_actor::__macro::assert_new_name(
        __hashes,
        __meet_info.position(),
    );
};
