impl shop::Account {
    /// Opens an empty account.
    #[cfg(unix)]
    pub fn open(owner: String) -> Self {
        panic!()
    }
    #[cfg(feature = "cash")]
    pub async fn withdraw(&mut self, ctx: &Context<Self>, cents: u64) -> Payout<u64> {
        Ok(cents)
    }
    #[deprecated = "ask for the balance"]
    pub(crate) async fn r#move(
        &self,
        (a, _): (ActorRef<Self>, u8),
        mut arg0: u8,
        _: [u8; Self::N],
    ) {}
    fn reset(&mut self) {}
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
pub struct AccountMethods(::distributed_actor::__macro::Target<shop::Account>);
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
        let _ = ::distributed_actor::__macro::assert_state::<shop::Account>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<shop::Account, __IS_SOUND>;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedOwnImpl<0usize> for shop::Account {}
    #[automatically_derived]
    impl shop::Account {
        pub(crate) const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = ::distributed_actor::__macro::OwnImplInfo {
            actor: "Account",
            module: ::core::module_path!(),
            prefix: "shop",
            length: 1usize + ::core::cfg!(feature = "cash") as ::core::primitive::usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Callable for shop::Account {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = AccountMethods;
        type Message = __Message;
        type Context = ::distributed_actor::__macro::Context<shop::Account>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(
                &[#[cfg(feature = "cash")] &__withdraw_info, &__move_info],
                __LaterImpls::CALLED,
            )
        }
            .items();
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Proxy<__Checked> for AccountMethods {
        fn new(target: ::distributed_actor::__macro::Target<shop::Account>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<shop::Account> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for AccountMethods
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<shop::Account, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<shop::Account>>::methods(&self.0)
        }
    }
    impl AccountMethods {
        #[cfg(feature = "cash")]
        pub fn withdraw(
            &self,
            cents: u64,
        ) -> ::distributed_actor::__macro::Call<'_, __withdraw, shop::Account> {
            self.0.call::<__withdraw>((cents,))
        }
        #[deprecated = "ask for the balance"]
        pub(crate) fn r#move(
            &self,
            arg0_: (ActorRef<shop::Account>, u8),
            arg0: u8,
            arg2: [u8; <shop::Account>::N],
        ) -> ::distributed_actor::__macro::Call<'_, __move, shop::Account> {
            self.0.call::<__move>((arg0_, arg0, arg2))
        }
    }
    #[doc(hidden)]
    impl AccountMethods
    where
        for<'__any> ::distributed_actor::__macro::ActorRef<
            shop::Account,
        >: ::distributed_actor::__macro::PutDistributedOnTheMethod<shop::Account>,
    {
        #[inline]
        pub fn reset(&self) {}
    }
    #[doc(hidden)]
    #[cfg(feature = "cash")]
    pub enum __withdraw {}
    #[cfg(feature = "cash")]
    static __withdraw_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
            name: "account/withdraw",
            module: ::core::module_path!(),
            actor: "Account",
            method: "withdraw",
            parameters: &[
                ::distributed_actor::__macro::Parameter {
                    name: "cents",
                    ty: "u64",
                },
            ],
            result: "Payout<u64>",
            error: ::core::option::Option::None,
            docs: "",
            signature: "(u64) -> Payout<u64>",
            is_async: true,
            uses_context: true,
            completes: true,
            is_urgent: false,
            constructs: false,
            is_exclusive: true,
            of_protocol: false,
            position: 0usize,
        })
        .with_error_rules(
            ::distributed_actor::__macro::error_rules!(
                Payout < u64 >, ::distributed_actor::__macro::RequirementIn <
                ::distributed_actor::__macro::DefaultSystem >
            ),
        );
    #[cfg(feature = "cash")]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __withdraw_info)
    }
    #[cfg(feature = "cash")]
    const __withdraw_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<Payout<u64>>>::IS_RESULT
        };
        fn withdraw<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = withdraw::<u64>;
        let _ = withdraw::<
            <::distributed_actor::__macro::ReplyOf<
                Payout<u64>,
                __IS_RESULT,
                __withdraw_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = withdraw::<
            <::distributed_actor::__macro::ReplyOf<
                Payout<u64>,
                __IS_RESULT,
                __withdraw_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    #[cfg(feature = "cash")]
    type __Checked_withdraw<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __withdraw_is_result },
    >;
    #[cfg(feature = "cash")]
    const __withdraw_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, Payout < u64 >, true
    );
    #[automatically_derived]
    #[cfg(feature = "cash")]
    impl ::distributed_actor::__macro::Method<shop::Account> for __withdraw
    where
        shop::Account: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_withdraw<(u64,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Payout<u64>,
            { __withdraw_is_result },
            { __withdraw_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__withdraw_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut shop::Account,
            __context: &'__call ::distributed_actor::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<shop::Account>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Payout<u64>,
                        { __withdraw_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __withdraw_error_form },
                    >>::returned(
                        <shop::Account>::withdraw(
                                __actor,
                                <Context<
                                    shop::Account,
                                > as ::distributed_actor::__macro::ContextParameter<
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
                <shop::Account as ::distributed_actor::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_withdraw<__Message> = __Message::__withdraw(
                ::distributed_actor::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    pub(crate) enum __move {}
    static __move_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!("shop", "::move"),
        module: ::core::module_path!(),
        actor: "Account",
        method: "move",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "arg0_",
                ty: "(ActorRef<Self>, u8)",
            },
            ::distributed_actor::__macro::Parameter {
                name: "arg0",
                ty: "u8",
            },
            ::distributed_actor::__macro::Parameter {
                name: "arg2",
                ty: "[u8; Self::N]",
            },
        ],
        result: "()",
        error: ::core::option::Option::None,
        docs: "",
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
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __move_info)
    }
    const __move_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn r#move<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = r#move::<(ActorRef<shop::Account>, u8)>;
        let _ = r#move::<u8>;
        let _ = r#move::<[u8; <shop::Account>::N]>;
        let _ = r#move::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __move_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = r#move::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __move_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        let _ = ::distributed_actor::__macro::lend::<__Checked>;
        __IS_RESULT
    };
    type __Checked_move<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __move_is_result },
    >;
    const __move_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<shop::Account> for __move
    where
        shop::Account: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_move<
            ((ActorRef<shop::Account>, u8), u8, [u8; <shop::Account>::N]),
        >;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __move_is_result },
            { __move_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__move_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        const INTERLEAVES: ::core::primitive::bool = true;
        fn lend() -> ::core::option::Option<
            ::distributed_actor::__macro::LendOf<shop::Account>,
        > {
            let __lend = ::distributed_actor::__macro::lend::<__Checked>;
            ::core::option::Option::Some(__lend())
        }
        fn invoke<'__call>(
            __actor: &'__call mut shop::Account,
            __context: &'__call ::distributed_actor::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            <Self as ::distributed_actor::__macro::Method<
                shop::Account,
            >>::invoke_shared(__actor, __context, __arguments)
        }
        fn invoke_shared<'__call>(
            __actor: &'__call shop::Account,
            __context: &'__call ::distributed_actor::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1, __argument2) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<shop::Account>,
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
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        #[cfg(feature = "cash")]
        __withdraw(
            ::distributed_actor::__macro::Packed<
                __Checked_withdraw<(u64,)>,
                {
                    ::distributed_actor::__macro::is_short::<
                        __Checked_withdraw<(u64,)>,
                    >()
                },
            >,
        ),
        __Impossible(::distributed_actor::__macro::Never),
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Message<__Checked> for __Message {
        #[inline]
        fn open<__Open: ::distributed_actor::__macro::Open<__Checked>>(
            self,
            __open: __Open,
        ) -> __Open::Output {
            match self {
                #[cfg(feature = "cash")]
                __Message::__withdraw(__packed) => {
                    __open
                        .with::<
                            __withdraw,
                        >(::distributed_actor::__macro::Packing::unpack(__packed))
                }
                __Message::__Impossible(__never) => match __never {}
            }
        }
    }
    use ::distributed_actor::__macro::NoExtension as _;
    type __LaterImpls = ::distributed_actor::__macro::Extended<__Checked, 1>;
    type __JoinedTable<__Item> = ::distributed_actor::__macro::Joined<
        __Item,
        {
            1usize + ::core::cfg!(feature = "cash") as ::core::primitive::usize
                + __LaterImpls::FROM
        },
    >;
    #[automatically_derived]
    impl ::distributed_actor::__macro::DistributedActor for shop::Account
    where
        shop::Account: ::distributed_actor::__macro::AssumedSend,
    {
        type __IsExclusive = ::distributed_actor::__macro::Flag<
            {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    shop::Account,
                    0usize,
                >>::IS_EXCLUSIVE
            },
        >;
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[
                    #[cfg(feature = "cash")]
                    ::distributed_actor::__macro::Entry::<__Checked>::of::<__withdraw>(),
                    ::distributed_actor::__macro::Entry::<__Checked>::of::<__move>(),
                ],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "shop",
        );
        const __STORED: ::core::option::Option<
            ::distributed_actor::__macro::StoredType,
        > = {
            use ::distributed_actor::__macro::NotStored as _;
            <::distributed_actor::__macro::MaybeStored<shop::Account>>::STORED
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for shop::Account {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for shop::Account
    where
        shop::Account: ::distributed_actor::__macro::AssumedSend,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[
                    #[cfg(feature = "cash")]
                    ::distributed_actor::__macro::Forward::<
                        __Checked,
                    >::of::<__withdraw>(),
                    ::distributed_actor::__macro::Forward::<__Checked>::of::<__move>(),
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
    const _: () = ::distributed_actor::__macro::assert_new_name(
        __hashes,
        __move_info.position(),
    );
    #[doc(hidden)]
    #[cfg(unix)]
    pub enum __open {}
    #[cfg(unix)]
    static __open_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!("shop", "::open"),
        module: ::core::module_path!(),
        actor: "Account",
        method: "open",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "owner",
                ty: "String",
            },
        ],
        result: "Self",
        error: ::core::option::Option::None,
        docs: "Opens an empty account.",
        signature: "(String) -> Self",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: true,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    });
    #[cfg(unix)]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __open_info)
    }
    #[cfg(unix)]
    const __open_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<shop::Account>>::IS_RESULT
        };
        fn open<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = open::<String>;
        let _ = open::<
            <::distributed_actor::__macro::ReplyOf<
                shop::Account,
                __IS_RESULT,
                __open_error_form,
            > as ::distributed_actor::__macro::Constructed<shop::Account>>::Sent,
        >;
        __IS_RESULT
    };
    #[cfg(unix)]
    type __Checked_open<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __open_is_result },
    >;
    #[cfg(unix)]
    const __open_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, shop::Account, true
    );
    #[automatically_derived]
    #[cfg(unix)]
    impl ::distributed_actor::__macro::Constructor<shop::Account> for __open {
        type Args = __Checked_open<(String,)>;
        type Error = <::distributed_actor::__macro::ReplyOf<
            shop::Account,
            { __open_is_result },
            { __open_error_form },
        > as ::distributed_actor::__macro::Constructed<shop::Account>>::Error;
        type Answer = <::distributed_actor::__macro::ReplyOf<
            shop::Account,
            { __open_is_result },
            { __open_error_form },
        > as ::distributed_actor::__macro::Constructed<shop::Account>>::Answer;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__open_info;
        fn construct<'__call>(
            __context: &'__call ::distributed_actor::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::core::result::Result<shop::Account, Self::Error>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            ::core::future::ready(
                <::distributed_actor::__macro::ReplyOf<
                    shop::Account,
                    { __open_is_result },
                    { __open_error_form },
                > as ::distributed_actor::__macro::Constructed<
                    shop::Account,
                >>::split(
                    <::distributed_actor::__macro::As<
                        shop::Account,
                        { __open_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __open_error_form },
                    >>::returned(<shop::Account>::open(__argument0)),
                ),
            )
        }
    }
    #[cfg(unix)]
    static __open_entry0: ::distributed_actor::__macro::ConstructorEntry<
        <shop::Account as ::distributed_actor::__macro::Callable>::System,
    > = ::distributed_actor::__macro::ConstructorEntry::of::<shop::Account, __open>();
    #[cfg(unix)]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::RegisteredConstructor(& __open_entry0)
    }
    #[cfg(unix)]
    impl shop::Account {
        #[cfg_attr(not(doctest), doc = " Opens an empty account.")]
        pub fn spawn_open(
            owner: String,
        ) -> ::distributed_actor::__macro::Spawn<
            shop::Account,
            <__open as ::distributed_actor::__macro::Constructor<shop::Account>>::Error,
        > {
            ::distributed_actor::__macro::Spawn::of::<__open>((owner,))
        }
    }
};
impl shop::Account {
    async fn find(
        &self,
        words: &[&str],
        by: impl Into<String>,
    ) -> Result<u64, &'static str> {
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
const _: () = {
    const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = {
        use ::distributed_actor::__macro::NoOwnImpl as _;
        <shop::Account>::__OWN_IMPL
    };
    const __IS_PLACED: ::core::primitive::bool = {
        const __HAS_OWN_IMPL: ::core::primitive::bool = __OWN_IMPL.is_of("Account");
        ::distributed_actor::__macro::assert_own_impl::<
            shop::Account,
            ::distributed_actor::__macro::Flag<__HAS_OWN_IMPL>,
        >();
        true
    };
    const _: [(); __IS_PLACED as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<shop::Account, __IS_PLACED>;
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
    impl ::distributed_actor::__macro::NumberedPart<0usize> for shop::Account {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedExtension<0usize> for shop::Account {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::ExtensionLength<__EXTENSION> for shop::Account {
        const UP_TO: ::core::primitive::usize = __BEFORE + 1usize;
        const FROM: ::core::primitive::usize = 1usize + __LaterImpls::FROM;
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Extension<__EXTENSION> for shop::Account {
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
    impl<__Rest> dyn __View<shop::Account, __Rest> {
        fn find(
            &self,
            words: &[&str],
            by: impl Into<String>,
        ) -> ::distributed_actor::__macro::Call<'_, __find, shop::Account> {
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
    #[automatically_derived]
    impl<__Viewed: ?::core::marker::Sized> ::distributed_actor::__macro::Part<__INDEX>
    for shop::Account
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
                    shop::Account,
                    { __INDEX + 1 },
                >>::IS_REENTRANT
            };
        const IS_EXCLUSIVE: ::core::primitive::bool = false
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    shop::Account,
                    { __INDEX + 1 },
                >>::IS_EXCLUSIVE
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
            actor: "Account",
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
            completes: ::core::matches!(
                __OWN_IMPL.completes, ::core::option::Option::Some(true)
            ),
            is_urgent: false,
            constructs: false,
            is_exclusive: false,
            of_protocol: false,
            position: __START + 0usize,
        })
        .cancellable_if(
            ::core::matches!(__OWN_IMPL.completes, ::core::option::Option::Some(false)),
        )
        .with_error_rules(
            ::distributed_actor::__macro::error_rules!(
                Result < u64, ::std::string::String >,
                ::distributed_actor::__macro::RequirementIn < < __Checked as
                ::distributed_actor::__macro::Callable > ::System >
            ),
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
    impl ::distributed_actor::__macro::Method<shop::Account> for __find {
        type Args = __Checked_find<(::std::vec::Vec<::std::string::String>, String)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Result<u64, ::std::string::String>,
            { __find_is_result },
            { __find_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__find_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        fn invoke<'__call>(
            __actor: &'__call mut shop::Account,
            __context: &'__call ::distributed_actor::__macro::Context<shop::Account>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, shop::Account>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1) = __arguments;
            async move {
                let __argument0 = ::core::iter::IntoIterator::into_iter((&__argument0))
                    .map(|__item| ::core::borrow::Borrow::<str>::borrow(__item))
                    .collect::<::std::vec::Vec<_>>();
                let __argument0 = ::std::vec::Vec::as_slice((&__argument0));
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<shop::Account>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Result<u64, ::std::string::String>,
                        { __find_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __find_error_form },
                    >>::returned(
                        ::core::result::Result::map_err(
                            <shop::Account>::find(__actor, __argument0, __argument1)
                                .await,
                            |__item| ::std::borrow::ToOwned::to_owned(__item),
                        ),
                    ),
                )
            }
        }
    }
};
