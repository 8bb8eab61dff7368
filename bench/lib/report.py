"""Writes the section 'One server' of bench/RESULTS.md and its chart. All figures come from one run."""
from lib import chart, page, targets

MIB = 2 ** 20


def write(path, results):
    """`path` is the Markdown file; the chart gets the same name with .svg."""
    path.parent.mkdir(parents=True, exist_ok=True)
    parts = ["**A quick run. It only shows that the benchmark works; ignore its figures.**"] if results["run"]["quick"] else []
    groups = _chart_groups(results)
    if groups:
        path.with_suffix(".svg").write_text(chart.draw(groups), "utf-8")
        parts.append(f"![Requests per second]({path.with_suffix('.svg').name})")
    parts += [section(results) for section in (_ratios, _get, _put, _memory, _idle, _keys, _how, _caveats)]
    body = "\n\n".join(part for part in parts if part)
    page.write(page.section("One server", results["run"]["command"], body, results["run"]["program"]), path)


def _ratios(results):
    rows = [(row["name"], _one_line(row["figure"])) for row in targets.judge(results) if row["bound"].endswith("×")]
    return _table(("", "ratio of the rates (range)"), rows) if rows else None


def _get(results):
    return _speed(results, "get", "GET of a 100-byte value",
                  "All requests read one key. NGINX returns the same bytes as Armazém with `return 200`; "
                  "webdis reads from Redis each time.")


def _put(results):
    return _speed(results, "put", "Durable PUT of a 100-byte value",
                  "Every request writes another key, and every answer comes after the data was synced to disk (fdatasync). "
                  "*Without HTTP* is the same store code in two ways: with batches of the size that the HTTP clients formed, one "
                  "after the other, and with as many writers in a closed loop.")


def _speed(results, name, title, words):
    suite = results.get(name)
    if suite is None:
        return None
    return f"### {title}\n\n{words}\n\n" + _failure_or(suite, lambda: _rates(suite["contestants"]))


def _rates(contestants):
    header = ("", "requests/s", "min–max", "p50", "p99", "p99.9", "longest", "server CPU per request", "bytes per answer")
    return _table(header, [_rate_row(entry) for entry in contestants.values()])


def _rate_row(entry):
    if entry["invalid"]:
        return (entry["label"], f"**INVALID**: {entry['invalid']}", *[""] * 7)
    rate = entry["per_second"]
    middle = {name: entry[name]["median"] for name in entry if isinstance(entry[name], dict)}
    return (entry["label"], f"{rate['median']:,.0f}", f"{rate['min']:,.0f}–{rate['max']:,.0f}",
            *[_ms(middle.get(name)) for name in ("p50_us", "p99_us", "p999_us", "max_us")],
            _number(middle.get("server_cpu_us"), "{:.1f} µs"), _number(middle.get("answer_bytes"), "{:.0f}"))


def _memory(results):
    memory = results.get("memory")
    if memory is None:
        return None
    title = "### Memory with many connections\n\n"
    return title + _failure_or(memory, lambda: _memory_table(memory))


def _memory_table(memory):
    count, load = memory["connections"], memory["under_load"]
    labels = {"before": "after the start, without requests",
              "connected": f"{count:,} open connections; each has done a PUT and a GET",
              "under_load": f"after {count:,} connections that sent requests without a pause "
                            f"({load['per_second']:,.0f} GET/s, p99 {_ms(load['p99_us'])})"}
    rows = [(label, _mib(memory[name]["rss_bytes"]), _mib(memory[name]["block_cache_bytes"]),
             _mib(memory[name]["beyond_cache_bytes"]), _mib(memory[name]["peak_bytes"])) for name, label in labels.items()]
    return "Default settings.\n\n" + _table(
        ("", "resident (VmRSS)", "block cache in use", "besides the cache", "maximum so far (VmHWM)"), rows)


def _idle(results):
    idle = results.get("idle")
    if idle is None:
        return None

    def words():
        text = (f"{idle['connections']:,} keep-alive connections sent one GET each ({idle['answered_first']:,} answered) and were idle "
                f"for {idle['seconds']} s. Then {idle['answered_after']:,} still answered. Resident memory: "
                f"{_mib(idle['idle']['rss_bytes'])} with the connections, {_mib(idle['before']['rss_bytes'])} before.")
        return text + "".join(f"\n- {complaint}" for complaint in idle["complaints"])

    return "### Idle connections\n\n" + _failure_or(idle, words)


def _keys(results):
    keys = results.get("keys")
    if keys is None:
        return None

    def words():
        parts = [f"Random keys, uniformly distributed. Each server first reads every block, then random keys for {keys['warm_up_seconds']} s."]
        for run in keys["runs"]:
            parts.append(f"#### {run['settings'].capitalize() if run['settings'][0] != '-' else '`' + run['settings'] + '`'}\n\n"
                         f"The database of {keys['large']:,} keys has {_mib(run['database_bytes'])} on disk. At the end, its server had "
                         f"{_mib(run['large_rss_bytes'])} resident, {_mib(run['large_block_cache_bytes'])} of them in the block cache.\n\n"
                         + _rates(run["contestants"]))
        return "\n\n".join(parts)

    return "### Many keys\n\n" + _failure_or(keys, words)


def _how(results):
    run = results["run"]
    versions = ", ".join(f"{name} {version}" for name, version in run["versions"].items() if name != "armazem")
    return (f"### Method\n\nwrk with {run['connections']} connections, threads: {run['threads']}. Medians of {run['rounds']} rounds of "
            f"{run['seconds']} s; [README.md](README.md) explains the rounds and the peers' settings. Armazém: "
            f"`{run['serve']}`. File system: {run['machine']['File system']}. Versions: {versions}.")


def _caveats(results):
    shares = sorted(sample["foreign_cpu_share"] for suite in _suites(results)
                    for entry in suite["contestants"].values() for sample in entry["samples"])
    lines = ["Client and servers share the processors, so a rate depends on both. *Server CPU per request* excludes the client.",
             "wrk works in a closed loop, so under overload its latencies include queueing. Do not compare p99 values at different "
             "rates, such as those of etcd and Armazém.",
             "NGINX `return 200` reads no data and sends fewer headers. It shows the speed of a minimal answer.",
             "All traffic is on loopback, without a real network."]
    if shares:
        middle, most = shares[len(shares) // 2], shares[-1]
        lines.append(f"Other programs took {middle:.0%} of the processors' time during a measurement (median; at most {most:.0%})."
                     + (" **The machine was busy: trust the ratios more than the rates.**" if most > 0.05 else ""))
    if results["run"]["in_memory"]:
        lines.append("**The data was in memory (tmpfs), where a sync costs nothing. Ignore the PUT figures.**")
    return "\n".join(f"- {line}" for line in lines)


def _suites(results):
    for suite in (results.get("get"), results.get("put"), *((results.get("keys") or {}).get("runs", []))):
        if suite and "contestants" in suite:
            yield suite


def _chart_groups(results):
    groups = []
    for suite, heading in ((results.get("get"), "GET of a 100-byte value"), (results.get("put"), "Durable PUT of a 100-byte value")):
        _add_group(groups, suite, heading, ours=("armazem", "armazem-1"))
    keys = results.get("keys") or {}
    for run in keys.get("runs", []):
        _add_group(groups, run, f"GET of random keys, {run['settings']}", ours=("small", "large"))
    return groups


def _add_group(groups, suite, heading, ours):
    bars = [(entry["label"], entry["per_second"], entry["p99_us"]["median"], key in ours)
            for key, entry in (suite or {}).get("contestants", {}).items() if not entry["invalid"] and entry["samples"]]
    if bars:
        groups.append((heading, bars))


def _failure_or(suite, words):
    return f"**Not measured**: {_one_line(suite['failed'])}" if "failed" in suite else words()


def _one_line(text):
    return str(text).splitlines()[0].replace("|", "\\|")


def _table(header, rows):
    lines = ["| " + " | ".join(header) + " |", "|" + " --- |" * len(header)]
    return "\n".join(lines + ["| " + " | ".join(map(str, row)) + " |" for row in rows])


def _number(value, form):
    return "" if value is None else form.format(value)


def _ms(microseconds):
    return _number(None if microseconds is None else microseconds / 1000, "{:.2f} ms")


def _mib(count):
    return "no figure" if count is None else f"{count / MIB:,.1f} MiB"
