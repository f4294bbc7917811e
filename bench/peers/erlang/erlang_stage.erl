%% The plans, the tallies and the measurement of bench/shapes (plan.h, board.h and stage.h there). The operations of a wave
%% are a binary, so that no collector copies them.
-module(erlang_stage).
-export([scatter/2, each_once/2, broadcast/1, new_board/0, add/5, await/1, cpu_seconds/0, prepare/4, measure/5]).

-define(MODULUS, 999983).
-define(PRIME, 2147483647).
-define(BROADCAST_WAVE, 256).
-define(OPERATION_BYTES, 11).

checksum(Receiver, Count, Sum) -> (Receiver + 1) * ((Sum * 31 + Count) rem ?MODULUS) rem ?MODULUS.

seed(#{seed := Seed}) -> put(lehmer, Seed rem (?PRIME - 1) + 1).

below(Bound) ->
    State = get(lehmer) * 48271 rem ?PRIME,
    put(lehmer, State),
    State rem Bound.

value() -> 1 + below(1000).

receiver(#{skew := 0, population := Population}) -> below(Population);
receiver(#{population := Population} = Setup) ->
    Low = 1 bsl below(bit_width(Population)),
    case Low + below(Low) of
        Rank when Rank =< Population -> Rank - 1;
        _ -> receiver(Setup)
    end.

bit_width(0) -> 0;
bit_width(N) -> 1 + bit_width(N bsr 1).

%% Returns the lengths of the waves.
split(Size, Length) when Length =:= 0; Size =< Length -> [Size];
split(Size, Length) -> [Length | split(Size - Length, Length)].

%% A plan is {Messages, Waves}, and a wave is {Operations, Receivers, Checksum}. Weigh returns what a receiver adds for a value.
scatter(#{size := Size, wave := Length, population := Population} = Setup, Weigh) ->
    seed(Setup),
    Counts = atomics:new(Population, []),
    Sums = atomics:new(Population, []),
    Draw = fun() ->
        R = receiver(Setup),
        V = value(),
        atomics:add(Sums, R + 1, Weigh(V)),
        <<R:32, V:16, (min(2, atomics:add_get(Counts, R + 1, 1))):8>>
    end,
    Wave = fun(Count) ->
        Drawn = << (Draw()) || _ <- lists:seq(1, Count) >>,
        Operations = << <<R:32, V:16, (atomics:get(Counts, R + 1)):32, Nth:8>> || <<R:32, V:16, Nth:8>> <= Drawn >>,
        Parts = [checksum(R, atomics:exchange(Counts, R + 1, 0), atomics:exchange(Sums, R + 1, 0)) || <<R:32, _:16, 1:8>> <= Drawn],
        {Operations, length(Parts), lists:sum(Parts)}
    end,
    {Size, [Wave(Count) || Count <- split(Size, Length)]}.

each_once(#{size := Size, bytes := Bytes} = Setup, First) ->
    seed(Setup),
    Operations = << <<R:32, (value()):16, 1:32, 1:8>> || R <- lists:seq(First, First + Size - 1) >>,
    {Size, [{Operations, Size, lists:sum([checksum(R, 1, V + Bytes) || <<R:32, V:16, _:40>> <= Operations])}]}.

broadcast(#{size := Size, population := Population, bytes := Bytes} = Setup) ->
    seed(Setup),
    Publishes = max(1, Size div Population),
    Wave = fun(Total) ->
        Values = [value() || _ <- lists:seq(1, Total)],
        Sum = lists:sum(Values) + Total * Bytes,
        {<< <<0:32, V:16, Total:32, 0:8>> || V <- Values >>, Population,
         lists:sum([checksum(R, Total, Sum) || R <- lists:seq(0, Population - 1)])}
    end,
    {Publishes * Population, [Wave(Total) || Total <- split(Publishes, ?BROADCAST_WAVE)]}.

%% The board of a node has the sum of the checksums, and the number of missing reports.
new_board() -> persistent_term:put(board, atomics:new(2, [])).

%% Counts one of Total messages, and returns the next count and sum.
add(_, Count, Sum, Value, Total) when Count + 1 < Total -> {Count + 1, Sum + Value};
add(Receiver, Count, Sum, Value, _) ->
    Board = persistent_term:get(board),
    atomics:add(Board, 1, checksum(Receiver, Count + 1, Sum + Value)),
    atomics:sub_get(Board, 2, 1) =:= 0 andalso (board ! complete),
    {0, 0}.

await(Reports) ->
    Board = persistent_term:get(board),
    register(board, self()),
    atomics:add_get(Board, 2, Reports) > 0 andalso receive complete -> ok end,
    unregister(board),
    atomics:exchange(Board, 1, 0).

%% Returns the user and system time of this process, in steps of 10 ms (proc_pid_stat(5)).
cpu_seconds() ->
    {ok, Stat} = file:read_file("/proc/self/stat"),
    lists:sum([binary_to_integer(Ticks) || Ticks <- lists:sublist(binary:split(Stat, <<" ">>, [global]), 14, 2)]) / 100.

send_all(<<R:32, V:16, Total:32, Nth:8, Rest/binary>>, Send) -> Send(R, V, Total, Nth =:= 1), send_all(Rest, Send);
send_all(<<>>, _) -> ok.

%% Returns the checksum that the receivers on Node have reported.
run(Node, {_, Waves}, Senders, Send) ->
    Main = self(),
    Wave = fun({Operations, Receivers, _}) ->
        Begin = fun(Sender) -> byte_size(Operations) div ?OPERATION_BYTES * Sender div Senders * ?OPERATION_BYTES end,
        Shares = [binary:part(Operations, Begin(S), Begin(S + 1) - Begin(S)) || S <- lists:seq(0, Senders - 1)],
        [spawn_link(fun() -> send_all(Share, Send), Main ! sent end) || Share <- Shares],
        [receive sent -> ok end || _ <- Shares],
        erpc:call(Node, ?MODULE, await, [Receivers])
    end,
    lists:sum(lists:map(Wave, Waves)) rem ?MODULUS.

wanted({_, Waves}) -> lists:sum([Checksum || {_, _, Checksum} <- Waves]) rem ?MODULUS.

prepare(Node, Plan, Senders, Send) ->
    Wanted = wanted(Plan),
    Wanted = run(Node, Plan, Senders, Send).

%% PlanOf takes a setup, and whether it is that of the warm-up.
measure(Node, #{size := Size} = Setup, PlanOf, Senders, Send) ->
    prepare(Node, PlanOf(Setup#{size := max(1, Size div 10)}, true), Senders, Send),
    {Messages, _} = Plan = PlanOf(Setup, false),
    erlang:garbage_collect(),
    Cpu = fun() -> lists:sum([erpc:call(N, ?MODULE, cpu_seconds, []) || N <- lists:usort([node(), Node])]) end,
    Before = Cpu(),
    Begin = erlang:monotonic_time(nanosecond),
    Checksum = run(Node, Plan, Senders, Send),
    Seconds = (erlang:monotonic_time(nanosecond) - Begin) / 1.0e9,
    {Messages, {Seconds, Cpu() - Before}, [{"checksum", Checksum}], {"checksum", Checksum, wanted(Plan)}}.
