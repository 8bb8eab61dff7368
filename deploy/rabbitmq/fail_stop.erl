%% Ends RabbitMQ at once, as kill -9 would, when an operation on its data fails with ENOSPC, EDQUOT, EIO or EROFS.
%%
%% Ra, the Raft library of quorum queues, ignores a failed write of a segment and then deletes its write-ahead log, with
%% confirmed messages. Here the failed call never returns, so that log stays, and the next start recovers from it.
%%
%% start-node.sh compiles this file in memory and calls install/0 before RabbitMQ boots. If that fails, there is no boot.
%% It works as LD_PRELOAD does, in memory: the modules that store data call proxies of Erlang's file modules.
%% docs/design/running-a-cluster.md has the alternatives.
-module(fail_stop).
-export([install/0, checked/2]).

%% Ra has the queues, and in RabbitMQ 4 the users. The others have Ra's votes, the users of RabbitMQ 3, and the list of
%% nodes. The logger is not among them, because a failed write of a log file loses no message.
-define(STORAGE, [{ra, "ra*"}, {stdlib, "dets*"}, {kernel, "disk_log*"}, {mnesia, "mnesia*"}, {rabbit, "rabbit_file"}]).
-define(PROXIES, [{file, file_proxy}, {prim_file, prim_file_proxy}]).

install() ->
    [load(Proxy, "", proxy(Proxy, Target)) || {Target, Proxy} <- ?PROXIES],
    [[_ | _] = [redirect(File) || File <- files_of(Application, Pattern)] || {Application, Pattern} <- ?STORAGE],
    ok.

%% The proxies pass each result through this function. With a text, halt/1 prints it to standard error and flushes
%% nothing. The variable prevents a crash dump.
checked(Function, {error, Reason}) when Reason =:= enospc; Reason =:= edquot; Reason =:= eio; Reason =:= erofs ->
    os:putenv("ERL_CRASH_DUMP_SECONDS", "0"),
    halt("RabbitMQ ends to keep its queues intact: " ++ atom_to_list(Function) ++ " failed with " ++ atom_to_list(Reason) ++
         ". Make room on its disk, or repair it.");
checked(_, Result) ->
    Result.

%% Compiles a module with each function of Target, as `write(A1, A2) -> fail_stop:checked(write, Target:write(A1, A2))`.
proxy(Name, Target) ->
    Functions = [{Function, Arity} || {Function, Arity} <- Target:module_info(exports), Function =/= module_info],
    Forms = [forward(Target, Function, Arity) || {Function, Arity} <- Functions],
    {ok, Name, Code} = compile:forms([{attribute, 1, module, Name}, {attribute, 1, export, Functions} | Forms]),
    Code.

forward(Target, Function, Arity) ->
    Arguments = [{var, 1, list_to_atom("A" ++ integer_to_list(Number))} || Number <- lists:seq(1, Arity)],
    Body = call(?MODULE, checked, [{atom, 1, Function}, call(Target, Function, Arguments)]),
    {function, 1, Function, Arity, [{clause, 1, Arguments, [], [Body]}]}.

call(Module, Function, Arguments) ->
    {call, 1, {remote, 1, {atom, 1, Module}, {atom, 1, Function}}, Arguments}.

files_of(Application, Pattern) ->
    Folder = code:lib_dir(Application) ++ "/ebin",
    ok = code:unstick_dir(Folder),
    [filename:join(Folder, Name) || Name <- filelib:wildcard(Pattern ++ ".beam", Folder)].

%% Loads a compiled module so that it calls the proxies, if it uses files at all. Reading the imports back proves that
%% this version of Erlang has the format that with_proxy/2 expects.
redirect(File) ->
    {ok, Module, Chunks} = beam_lib:all_chunks(File),
    {ok, {_, [{atoms, Atoms}, {imports, Imports}]}} = beam_lib:chunks(File, [atoms, imports]),
    Wanted = lists:sort([{proplists:get_value(Called, ?PROXIES, Called), Name, Arity} || {Called, Name, Arity} <- Imports]),
    Wanted =:= lists:sort(Imports) orelse begin
        Used = [{Index, Proxy} || {Index, Atom} <- Atoms, {Target, Proxy} <- ?PROXIES, Atom =:= Target],
        {ok, Code} = beam_lib:build_module(lists:foldl(fun with_proxy/2, Chunks, Used)),
        {ok, {_, [{imports, Wanted}]}} = beam_lib:chunks(Code, [imports]),
        load(Module, File, Code)
    end.

%% An import is three numbers: module, function and arity. The first two are positions in the table of atoms, from 1.
with_proxy({Target, Proxy}, Chunks) ->
    #{"AtU8" := Atoms, "ImpT" := <<Count:32, Imports/binary>>} = maps:from_list(Chunks),
    {Added, NewAtoms} = with_atom(atom_to_binary(Proxy), Atoms),
    NewImports = << <<(case Called of Target -> Added; _ -> Called end):32, Rest:64>> || <<Called:32, Rest:64>> <= Imports >>,
    Changed = #{"AtU8" => NewAtoms, "ImpT" => <<Count:32, NewImports/binary>>},
    [{Id, maps:get(Id, Changed, Chunk)} || {Id, Chunk} <- Chunks].

%% From Erlang 28 on, the count is negative, and a length below 16 is in the upper half of its byte.
with_atom(Name, <<Count:32/signed, Atoms/binary>>) when Count > 0 ->
    {Count + 1, <<(Count + 1):32, Atoms/binary, (byte_size(Name)), Name/binary>>};
with_atom(Name, <<Count:32/signed, Atoms/binary>>) when byte_size(Name) < 16 ->
    {1 - Count, <<(Count - 1):32, Atoms/binary, (byte_size(Name)):4, 0:4, Name/binary>>}.

load(Module, File, Code) ->
    {module, Module} = code:load_binary(Module, File, Code).
