%% The workloads between two processes (bench/remote), on Erlang's distribution. This module also takes the place of epmd
%% (-epmd_module), which would listen on all interfaces and outlive the run.
-module(erlang_remote).
-export([workloads/0, start_node/2]).
-export([start_other/0, stop_other/1]).  % for erlang_shapes
-export([start_link/0, register_node/3, listen_port_please/2, port_please/2, address_please/3]).

-define(FAR, 'far@127.0.0.1').
-define(WINDOW, 20000).  % unconfirmed messages of all senders in a paced workload

workloads() ->
    [{"remote-tell", 300000, fun(N) -> tell(N, 1, N) end, cold},
     {"remote-tell/paced", 300000, fun(N) -> tell(N, 1, ?WINDOW) end, cold},
     {"remote-tell-20", 300000, fun(N) -> tell(N, 20, N) end, cold},
     {"remote-tell-20/paced", 300000, fun(N) -> tell(N, 20, ?WINDOW div 20) end, cold},
     {"remote-ask", 5000, fun(N) -> ask(N, 1) end, cold},
     {"remote-ask-64", 50000, fun(N) -> ask(N, 64) end, cold}].

start_link() -> ignore.
register_node(_, Port, _) -> persistent_term:put(far_port, Port), {ok, 1}.
listen_port_please(_, _) -> {ok, 0}.
port_please(_, _) -> {port, persistent_term:get(far_port), 6}.
address_please(_, _, _) -> {ok, {127, 0, 0, 1}}.

start_node(Name, Cookie) ->
    application:set_env(kernel, inet_dist_use_interface, {127, 0, 0, 1}),
    {ok, _} = net_kernel:start(Name, #{dist_listen => Name =:= ?FAR}),
    erlang:set_cookie(Cookie).

start_other() ->
    Flags = ["+S", integer_to_list(erlang:system_info(schedulers)), "-nocookie", "-epmd_module", ?MODULE_STRING,
             "-pa", filename:dirname(code:which(?MODULE))],
    {ok, Peer, _} = peer:start_link(#{connection => standard_io, args => Flags}),
    Cookie = binary_to_atom(binary:encode_hex(rand:bytes(16))),
    peer:call(Peer, ?MODULE, start_node, [?FAR, Cookie]),
    persistent_term:put(far_port, peer:call(Peer, persistent_term, get, [far_port])),
    start_node('near@127.0.0.1', Cookie),
    true = net_kernel:connect_node(?FAR),
    Peer.

%% Returns the CPU time of the other process. It is not our child, so the driver would take it for a disturbance.
stop_other(Peer) ->
    Seconds = peer:call(Peer, erlang_stage, cpu_seconds, []),
    net_kernel:stop(),
    peer:stop(Peer),
    {"detached_cpu_ms", 1000 * Seconds}.

%% Runs the senders with a tenth of the size, and then with all of it. Work returns {Confirmed, Latencies}.
measure(Size, Senders, SinkCount, Work) ->
    Peer = start_other(),
    Sinks = [spawn_opt(?FAR, fun() -> sink(0) end, [{message_queue_data, off_heap}]) || _ <- lists:seq(1, SinkCount)],
    Targets = lists:append(lists:duplicate(Senders div SinkCount, Sinks)),
    Each = max(1, Size div Senders),
    run(Targets, max(1, Each div 10), Work),
    Watch = erlang_workloads:start(),
    {Confirmed, [Latencies | _]} = lists:unzip(run(Targets, Each, Work)),
    Took = erlang_workloads:stop(Watch),
    Figures = [stop_other(Peer) | erlang_workloads:quantiles(Latencies)],
    {Each * Senders, Took, Figures, {"messages confirmed", lists:sum(Confirmed), Each * Senders}}.

run(Targets, Each, Work) ->
    Main = self(),
    Senders = [spawn_link(fun() -> Main ! {self(), Work(Sink, Each)} end) || Sink <- Targets],
    [receive {Sender, Result} -> Result end || Sender <- Senders].

sink(Count) ->
    receive
        <<_:32/binary>> -> sink(Count + 1);
        {count, From} -> From ! {counted, Count}, sink(0);
        {From, Key, Value} -> From ! {Key, Value + 1}, sink(Count)
    end.

%% Nagle's algorithm about doubles Erlang's one-way rate.
tell(Size, Senders, Batch) ->
    application:set_env(kernel, dist_nodelay, false),
    measure(Size, Senders, Senders, fun(Sink, Each) -> {batches(Sink, Each, Batch), []} end).

batches(_, Left, _) when Left =< 0 -> 0;
batches(Sink, Left, Batch) ->
    send(Sink, min(Left, Batch)),
    Sink ! {count, self()},
    receive {counted, Count} -> Count + batches(Sink, Left - Batch, Batch) end.

send(_, 0) -> ok;
send(Sink, Left) -> Sink ! <<0:256>>, send(Sink, Left - 1).

ask(Size, Senders) -> measure(Size, Senders, 1, fun(Sink, Each) -> erlang_workloads:ask_often(Sink, Each, 0, []) end).
