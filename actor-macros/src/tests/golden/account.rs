#[allow(clippy::unused_async)]
impl shop::Account {
    #[cfg(feature = "cash")]
    pub async fn withdraw(&mut self, ctx: &Context<Self>, cents: u64) -> Answer<u64> {
        Ok(cents)
    }
    #[deprecated = "ask for the balance"]
    /// The account,
    /// as it is.
    #[inline]
    pub(crate) async fn r#move(
        &self,
        (a, _): (ActorRef<Self>, u8),
        mut arg0: u8,
        _: [u8; Self::N],
    ) {}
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
/// The distributed methods of `Account`, which are called through its references.
pub struct AccountMethods(actors::__macro::Target<shop::Account>);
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
    const __IS_SOUND: ::core::primitive::bool = {
        let _ = actors::__macro::assert_state::<shop::Account>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = actors::__macro::Checked<shop::Account, __IS_SOUND>;
    #[automatically_derived]
    impl actors::__macro::NumberedOwnImpl<0usize> for shop::Account {}
    #[automatically_derived]
    impl shop::Account {
        pub(crate) const __OWN_IMPL: actors::__macro::OwnImplInfo = actors::__macro::OwnImplInfo {
            actor: "Account",
            module: ::core::module_path!(),
            prefix: "shop",
            length: 1usize + ::core::cfg!(feature = "cash") as ::core::primitive::usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl actors::__macro::Callable for shop::Account {
        type System = MySystem;
        type Methods = AccountMethods;
        type Message = __Message;
        type Context = actors::__macro::Context<shop::Account>;
        const CALLED: &'static [&'static actors::__macro::MethodInfo] = const {
            &__JoinedTable::new(
                &[#[cfg(feature = "cash")] &__withdraw_info, &__move_info],
                __LaterImpls::CALLED,
            )
        }
            .items();
    }
    #[automatically_derived]
    impl actors::__macro::Proxy<__Checked> for AccountMethods {
        fn new(target: actors::__macro::Target<shop::Account>) -> Self {
            Self(target)
        }
        fn target(&self) -> &actors::__macro::Target<shop::Account> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for AccountMethods
    where
        for<'__any> actors::__macro::Slot<
            0usize,
        >: actors::__macro::Chain<shop::Account, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <actors::__macro::Slot<
                0usize,
            > as actors::__macro::Chain<shop::Account>>::methods(&self.0)
        }
    }
    impl AccountMethods {
        #[cfg(feature = "cash")]
        pub fn withdraw(
            &self,
            cents: u64,
        ) -> actors::__macro::Call<'_, __withdraw, shop::Account> {
            self.0.call::<__withdraw>((cents,))
        }
        #[deprecated = "ask for the balance"]
        #[cfg_attr(not(doctest), doc = " The account,")]
        #[cfg_attr(not(doctest), doc = " as it is.")]
        pub(crate) fn r#move(
            &self,
            arg0_: (ActorRef<shop::Account>, u8),
            arg0: u8,
            arg2: [u8; <shop::Account>::N],
        ) -> actors::__macro::Call<'_, __move, shop::Account> {
            self.0.call::<__move>((arg0_, arg0, arg2))
        }
    }
    #[doc(hidden)]
    #[cfg(feature = "cash")]
    pub enum __withdraw {}
    #[cfg(feature = "cash")]
    static __withdraw_info: actors::__macro::MethodInfo = actors::__macro::MethodInfo::new(actors::__macro::MethodParts {
        name: "account/withdraw",
        module: ::core::module_path!(),
        actor: "Account",
        method: "withdraw",
        parameters: &[
            actors::__macro::Parameter {
                name: "cents",
                ty: "u64",
            },
        ],
        result: "Answer<u64>",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(u64) -> Answer<u64>",
        is_async: true,
        uses_context: true,
        completes: true,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 0usize,
    });
    #[cfg(feature = "cash")]
    actors::__macro::inventory::submit! {
        actors::__macro::Registered(& __withdraw_info)
    }
    #[cfg(feature = "cash")]
    const __withdraw_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use actors::__macro::NotResult as _;
            <actors::__macro::Probe<Answer<u64>>>::IS_RESULT
        };
        fn withdraw<__T: ::core::marker::Send + 'static>()
        where
            actors::__macro::RequirementIn<MySystem>: actors::__macro::Codec<__T>,
        {}
        let _ = withdraw::<u64>;
        let _ = withdraw::<
            <actors::__macro::ReplyOf<
                Answer<u64>,
                __IS_RESULT,
                __withdraw_error_form,
            > as actors::__macro::Carried>::Value,
        >;
        let _ = withdraw::<
            <actors::__macro::ReplyOf<
                Answer<u64>,
                __IS_RESULT,
                __withdraw_error_form,
            > as actors::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    #[cfg(feature = "cash")]
    type __Checked_withdraw<__Type> = actors::__macro::Checked<
        __Type,
        { __withdraw_is_result },
    >;
    #[cfg(feature = "cash")]
    const __withdraw_error_form: ::core::primitive::u8 = actors::__macro::error_form!(
        actors::__macro::RequirementIn < MySystem >, Answer < u64 >, true
    );
    #[automatically_derived]
    #[cfg(feature = "cash")]
    impl actors::__macro::Method<shop::Account> for __withdraw
    where
        shop::Account: actors::__macro::AssumedSend,
    {
        type Args = __Checked_withdraw<(u64,)>;
        type Reply = actors::__macro::ReplyOf<
            Answer<u64>,
            { __withdraw_is_result },
            { __withdraw_error_form },
        >;
        const INFO: &'static actors::__macro::MethodInfo = &__withdraw_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut shop::Account,
            __context: &'__call actors::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = actors::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as actors::__macro::Reply<
                    actors::__macro::RequirementOf<shop::Account>,
                >>::split(
                    <actors::__macro::As<
                        Answer<u64>,
                        { __withdraw_is_result },
                    > as actors::__macro::InForm<
                        { __withdraw_error_form },
                    >>::returned(
                        <shop::Account>::withdraw(
                                __actor,
                                <Context<
                                    shop::Account,
                                > as actors::__macro::ContextParameter<
                                    shop::Account,
                                >>::of(__context),
                                __argument0,
                            )
                            .await,
                    ),
                )
            }
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <shop::Account as actors::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_withdraw<__Message> = __Message::__withdraw(
                actors::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    pub(crate) enum __move {}
    static __move_info: actors::__macro::MethodInfo = actors::__macro::MethodInfo::new(actors::__macro::MethodParts {
        name: ::core::concat!("shop", "::move"),
        module: ::core::module_path!(),
        actor: "Account",
        method: "move",
        parameters: &[
            actors::__macro::Parameter {
                name: "arg0_",
                ty: "(ActorRef<Self>, u8)",
            },
            actors::__macro::Parameter {
                name: "arg0",
                ty: "u8",
            },
            actors::__macro::Parameter {
                name: "arg2",
                ty: "[u8; Self::N]",
            },
        ],
        result: "()",
        error: ::core::option::Option::None,
        docs: "The account,\nas it is.",
        signature: "((ActorRef<Self>, u8), u8, [u8; Self::N]) -> ()",
        is_async: true,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0usize + ::core::cfg!(feature = "cash") as ::core::primitive::usize,
    });
    actors::__macro::inventory::submit! {
        actors::__macro::Registered(& __move_info)
    }
    const __move_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn r#move<__T: ::core::marker::Send + 'static>()
        where
            actors::__macro::RequirementIn<MySystem>: actors::__macro::Codec<__T>,
        {}
        let _ = r#move::<(ActorRef<shop::Account>, u8)>;
        let _ = r#move::<u8>;
        let _ = r#move::<[u8; <shop::Account>::N]>;
        let _ = r#move::<
            <actors::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __move_error_form,
            > as actors::__macro::Carried>::Value,
        >;
        let _ = r#move::<
            <actors::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __move_error_form,
            > as actors::__macro::Carried>::Error,
        >;
        {
            fn r#move<__State: actors::__macro::SharedState>() {}
            let _ = r#move::<__Checked>;
        }
        __IS_RESULT
    };
    type __Checked_move<__Type> = actors::__macro::Checked<__Type, { __move_is_result }>;
    const __move_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    impl actors::__macro::Method<shop::Account> for __move
    where
        shop::Account: actors::__macro::AssumedSend,
    {
        type Args = __Checked_move<
            ((ActorRef<shop::Account>, u8), u8, [u8; <shop::Account>::N]),
        >;
        type Reply = actors::__macro::ReplyOf<
            (),
            { __move_is_result },
            { __move_error_form },
        >;
        const INFO: &'static actors::__macro::MethodInfo = &__move_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut shop::Account,
            __context: &'__call actors::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = actors::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1, __argument2) = __arguments;
            async move {
                <Self::Reply as actors::__macro::Reply<
                    actors::__macro::RequirementOf<shop::Account>,
                >>::split(
                    <shop::Account>::r#move(
                            __actor,
                            __argument0,
                            __argument1,
                            __argument2,
                        )
                        .await,
                )
            }
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <shop::Account as actors::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_move<__Message> = __Message::__move(
                actors::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        #[cfg(feature = "cash")]
        __withdraw(
            actors::__macro::Packed<
                __Checked_withdraw<(u64,)>,
                { actors::__macro::is_short::<__Checked_withdraw<(u64,)>>() },
            >,
        ),
        __move(
            actors::__macro::Packed<
                __Checked_move<
                    ((ActorRef<shop::Account>, u8), u8, [u8; <shop::Account>::N]),
                >,
                {
                    actors::__macro::is_short::<
                        __Checked_move<
                            ((ActorRef<shop::Account>, u8), u8, [u8; <shop::Account>::N]),
                        >,
                    >()
                },
            >,
        ),
        __Impossible(actors::__macro::Never),
    }
    #[automatically_derived]
    impl actors::__macro::Message<__Checked> for __Message {
        #[inline]
        fn open<__Open: actors::__macro::Open<__Checked>>(
            self,
            __open: __Open,
        ) -> __Open::Output {
            match self {
                #[cfg(feature = "cash")]
                __Message::__withdraw(__packed) => {
                    __open.with::<__withdraw>(actors::__macro::Packing::unpack(__packed))
                }
                __Message::__move(__packed) => {
                    __open.with::<__move>(actors::__macro::Packing::unpack(__packed))
                }
                __Message::__Impossible(__never) => match __never {}
            }
        }
    }
    use actors::__macro::NoExtension as _;
    type __LaterImpls = actors::__macro::Extended<__Checked, 1>;
    type __JoinedTable<__Item> = actors::__macro::Joined<
        __Item,
        {
            1usize + ::core::cfg!(feature = "cash") as ::core::primitive::usize
                + __LaterImpls::FROM
        },
    >;
    #[automatically_derived]
    impl actors::__macro::DistributedActor for shop::Account
    where
        shop::Account: actors::__macro::AssumedSend,
    {
        const METHODS: &'static [actors::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[
                    #[cfg(feature = "cash")]
                    actors::__macro::Entry::<__Checked>::of::<__withdraw>(),
                    actors::__macro::Entry::<__Checked>::of::<__move>(),
                ],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use actors::__macro::NoParts as _;
            <actors::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "shop",
        );
    }
    #[automatically_derived]
    impl actors::__macro::Mark<actors::__macro::OwnImpl> for shop::Account {}
    #[automatically_derived]
    impl actors::__macro::MethodList for shop::Account
    where
        shop::Account: actors::__macro::AssumedSend,
    {
        const FORWARDS: &'static [actors::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[
                    #[cfg(feature = "cash")]
                    actors::__macro::Forward::<__Checked>::of::<__withdraw>(),
                    actors::__macro::Forward::<__Checked>::of::<__move>(),
                ],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
    }
    const __hashes: &[::core::primitive::u64] = &[
        #[cfg(feature = "cash")]
        __withdraw_info.hash(),
        __move_info.hash(),
    ];
    const _: () = actors::__macro::assert_new_name(__hashes, __move_info.position());
};
