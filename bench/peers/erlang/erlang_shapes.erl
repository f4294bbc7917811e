%% The shapes of bench/shapes for Erlang, in plain processes, which are faster than gen_server and supervisor. Erlang has no
%% grains: a registry on their node starts a process per key, and the callers' node caches its pid in ETS.
-module(erlang_shapes).
-export([main/0]).

-define(TELLERS, 4).
-define(ASKERS, 64).
-define(PATIENCE_MS, 60000).

main() ->
    Shapes = [{"topic", fun fan_out/1}, {"events", fun fan_out/1}, {"payloads", fun payloads/1}, {"restarts", fun restarts/1},
              {"children", fun children/1}, {"timers", fun timers/1}, {"nested-asks", fun nested_asks/1},
              {"remote-actor-tells", between(tells, fun remote_actor_tells/2)},
              {"remote-grain-tells", between(tells, fun remote_grain_tells/2)},
              {"remote-key-tells", between(tells, fun remote_key_tells/2)},
              {"remote-asks", between(asks, fun remote_asks/2)},
              {"remote-first-asks", between(asks, fun remote_first_asks/2)},
              {"remote-nested-asks", between(asks, fun remote_nested_asks/2)}],
    erlang_stage:new_board(),
    erlang_workloads:main(fun(Setup) -> [{Name, 100000, fun(Size) -> Run(Setup#{size := Size}) end, cold} || {Name, Run} <- Shapes] end).

text(#{bytes := Bytes}) -> binary:copy(<<"x">>, Bytes).

items(#{bytes := Bytes} = Setup, _) -> erlang_stage:scatter(Setup, fun(Value) -> Value + Bytes end).

numbers(#{population := Population}) -> lists:seq(0, Population - 1).

populate(Setup, Run) -> [spawn(fun() -> Run(R) end) || R <- numbers(Setup)].

%% Returns a tuple that processes share without a copy.
shared(List) ->
    Key = make_ref(),
    persistent_term:put(Key, list_to_tuple(List)),
    persistent_term:get(Key).

ask(Pid, Request) ->
    Ref = make_ref(),
    Pid ! {ask, self(), Ref, Request},
    receive {Ref, Answer} -> Answer after ?PATIENCE_MS -> error(timeout) end.

check(Answer, R, V) -> Answer = R + V.

counter(R) -> counter(R, {0, 0}).

counter(R, {Count, Sum}) ->
    receive
        {item, Value, Total, Text} -> counter(R, erlang_stage:add(R, Count, Sum, Value + byte_size(Text), Total));
        {order, Total, Customer, Tags, Amounts} ->
            counter(R, erlang_stage:add(R, Count, Sum, lists:sum(Amounts) + byte_size(Customer) + iolist_size(Tags), Total));
        {ask, From, Ref, {question, Value, Total, Text}} ->
            From ! {Ref, Value + R},
            counter(R, erlang_stage:add(R, Count, Sum, Value + byte_size(Text), Total));
        {ask, From, Ref, {inquiry, {question, _, Total, Text} = Question}} ->
            Value = ask(element(R rem ?ASKERS + 1, persistent_term:get(clerks)), Question),
            From ! {Ref, Value + R},
            counter(R, erlang_stage:add(R, Count, Sum, Value + byte_size(Text), Total))
    end.

tell_items(Node, Setup, Pids) ->
    {Text, All} = {text(Setup), shared(Pids)},
    erlang_stage:measure(Node, Setup, fun items/2, ?TELLERS, fun(R, V, Total, _) -> element(R + 1, All) ! {item, V, Total, Text} end).

%% A process group is OTP's topic, and its event stream for processes.
fan_out(Setup) ->
    pg:start_link(),
    pg:join(prices, populate(Setup, fun counter/1)),
    Text = text(Setup),
    Publish = fun(_, V, Total, _) -> send_each(pg:get_local_members(prices), {item, V, Total, Text}) end,
    erlang_stage:measure(node(), Setup, fun(Sized, _) -> erlang_stage:broadcast(Sized) end, 1, Publish).

send_each([Pid | Rest], Message) -> Pid ! Message, send_each(Rest, Message);
send_each([], _) -> ok.

payloads(#{bytes := Bytes} = Setup) ->
    {Text, Ledgers} = {text(Setup), shared(populate(Setup, fun counter/1))},
    PlanOf = fun(Sized, _) -> erlang_stage:scatter(Sized, fun(Value) -> Value + Bytes + 108 end) end,
    erlang_stage:measure(node(), Setup, PlanOf, ?TELLERS, fun(R, V, Total, _) ->
        Tags = [<<"delivery-before-noon">>, <<"wrapped-as-a-present">>, <<"paid-with-a-giftcard">>],
        element(R + 1, Ledgers) ! {order, Total, <<"customer-of-the-shop", Text/binary>>, Tags, [V, 1, 2, 3, 4, 5, 6, 7]}
    end).

%% Each worker has a supervisor of its own, which keeps its tally. exit/1 writes no report, unlike error/1.
restarts(Setup) ->
    Supervise = fun(R) -> process_flag(trap_exit, true), supervisor(R, spawn_link(fun fragile/0), {0, 0}) end,
    Supervisors = shared(populate(Setup, Supervise)),
    PlanOf = fun(Sized, _) -> erlang_stage:scatter(Sized, fun(_) -> 1 end) end,
    erlang_stage:measure(node(), Setup, PlanOf, ?TELLERS, fun(R, _, Total, First) ->
        First andalso (element(R + 1, Supervisors) ! {crash, Total})
    end).

fragile() -> receive {crash, Total} -> exit({planned_crash, Total}) end.

supervisor(R, Worker, {Count, Sum} = Tally) ->
    receive
        {crash, _} = Crash -> Worker ! Crash, supervisor(R, Worker, Tally);
        {'EXIT', Worker, {planned_crash, Total}} ->
            Next = spawn_link(fun fragile/0),
            Count + 1 < Total andalso (Next ! {crash, Total}),
            supervisor(R, Next, erlang_stage:add(R, Count, Sum, 1, Total))
    end.

children(Setup) -> tell_items(node(), Setup, populate(Setup, fun(R) -> parent(R, {0, 0}) end)).

parent(R, {Count, Sum} = Tally) ->
    receive
        {item, _, _, _} = Item ->
            Parent = self(),
            spawn_link(fun() -> receive {item, Value, Total, Text} -> Parent ! {result, Value + byte_size(Text), Total} end end) ! Item,
            parent(R, Tally);
        {result, Value, Total} -> parent(R, erlang_stage:add(R, Count, Sum, Value, Total))
    end.

timers(Setup) -> tell_items(node(), Setup, populate(Setup, fun(R) -> alarm(R, {0, 0}) end)).

alarm(R, {Count, Sum} = Tally) ->
    receive
        {item, Value, Total, Text} ->
            erlang:send_after(1 + Value rem 10, self(), {result, Value + byte_size(Text), Total}),
            alarm(R, Tally);
        {result, Value, Total} -> alarm(R, erlang_stage:add(R, Count, Sum, Value, Total))
    end.

nested_asks(Setup) ->
    {Text, Fronts} = {text(Setup), shared([spawn(fun() -> front(Back) end) || Back <- populate(Setup, fun counter/1)])},
    erlang_stage:measure(node(), Setup, fun items/2, ?ASKERS, fun(R, V, Total, _) ->
        check(ask(element(R + 1, Fronts), {question, V, Total, Text}), R, V)
    end).

front(Back) -> receive {ask, From, Ref, Question} -> From ! {Ref, ask(Back, Question)}, front(Back) end.

%% Nagle's algorithm makes one-way messages faster.
between(Load, Run) ->
    fun(Setup) ->
        application:set_env(kernel, dist_nodelay, Load =:= asks),
        Peer = erlang_remote:start_other(),
        [Far] = nodes(connected),
        erpc:call(Far, erlang_stage, new_board, []),
        ets:new(locations, [named_table, public, {read_concurrency, true}, {write_concurrency, auto}]),
        persistent_term:put(registry, spawn(Far, fun() -> registry(ets:new(grains, [])) end)),
        {Messages, Took, Figures, Check} = Run(Far, Setup),
        {Messages, Took, [erlang_remote:stop_other(Peer) | Figures], Check}
    end.

key(R) -> <<"user-", (integer_to_binary(R))/binary>>.

%% A first question travels with the activation, and its answer brings the pid.
registry(Grains) ->
    receive
        {ask, From, Ref, {<<"user-", Number/binary>> = Key, Question}} ->
            Grain = spawn(fun() -> activate(binary_to_integer(Number), From, Ref, Question) end),
            true = ets:insert_new(Grains, {Key, Grain}),
            registry(Grains)
    end.

activate(R, From, Ref, {question, Value, Total, Text}) ->
    From ! {Ref, {self(), Value + R}},
    counter(R, erlang_stage:add(R, 0, 0, Value + byte_size(Text), Total)).

first_ask(Text) ->
    fun(R, V, Total, _) ->
        Key = key(R),
        [] = ets:lookup(locations, Key),
        {Grain, Answer} = ask(persistent_term:get(registry), {Key, {question, V, Total, Text}}),
        ets:insert(locations, {Key, Grain}),
        check(Answer, R, V)
    end.

find(R) -> ets:lookup_element(locations, key(R), 2).

%% Activates the whole population.
new_users(Far, #{population := Population} = Setup) ->
    erlang_stage:prepare(Far, erlang_stage:each_once(Setup#{size := Population}, 0), ?ASKERS, first_ask(text(Setup))),
    [find(R) || R <- numbers(Setup)].

remote_actor_tells(Far, Setup) -> tell_items(Far, Setup, erpc:call(Far, fun() -> populate(Setup, fun counter/1) end)).

remote_grain_tells(Far, Setup) -> tell_items(Far, Setup, new_users(Far, Setup)).

remote_key_tells(Far, Setup) ->
    new_users(Far, Setup),
    Text = text(Setup),
    erlang_stage:measure(Far, Setup, fun items/2, ?TELLERS, fun(R, V, Total, _) -> find(R) ! {item, V, Total, Text} end).

remote_asks(Far, Setup) -> ask_users(Far, Setup, fun(Question) -> Question end).

%% The warm-up takes the keys behind those of the measurement.
remote_first_asks(Far, #{size := Size} = Setup) ->
    PlanOf = fun(Sized, true) -> erlang_stage:each_once(Sized, Size); (Sized, false) -> erlang_stage:each_once(Sized, 0) end,
    erlang_stage:measure(Far, Setup, PlanOf, ?ASKERS, first_ask(text(Setup))).

remote_nested_asks(Far, Setup) ->
    erpc:call(Far, persistent_term, put, [clerks, list_to_tuple([spawn(fun clerk/0) || _ <- lists:seq(1, ?ASKERS)])]),
    ask_users(Far, Setup, fun(Question) -> {inquiry, Question} end).

clerk() -> receive {ask, From, Ref, {question, Value, _, _}} -> From ! {Ref, Value}, clerk() end.

ask_users(Far, Setup, Wrap) ->
    {Text, Users} = {text(Setup), shared(new_users(Far, Setup))},
    erlang_stage:measure(Far, Setup, fun items/2, ?ASKERS, fun(R, V, Total, _) ->
        check(ask(element(R + 1, Users), Wrap({question, V, Total, Text})), R, V)
    end).
