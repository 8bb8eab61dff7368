"""The table of `./start.sh --cluster --status`, and the text after a start."""
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

from cluster import backup, cockroach, processes, redundancy
from cluster.cluster import SERVERS, Cluster
from cluster.password_change import FINISHED
from cluster.settings import DataDirectory, changed, wanted_values


def rows_of(parts):
    """[(name, state, pid, memory in bytes, problem or None, note)]. Checks all components in parallel; each takes a few
    seconds at most."""
    def row(part):
        state, complaint = part.health()
        if state == "stopped":
            return part.name, state, None, 0, complaint, ""
        memory = processes.memory_of(part.daemon.family())
        return part.name, state, part.daemon.identity().pid, memory, complaint, "" if complaint else part.note()
    with ThreadPoolExecutor(max_workers=len(parts) or 1) as pool:
        return list(pool.map(row, parts))


def table_of(parts):
    """The rows, each with its ports at the end."""
    return [(*row, ",".join(map(str, part.listens()))) for part, row in zip(parts, rows_of(parts))]


def health_in(rows):
    """{component: whether it is healthy}"""
    return {row[0]: not row[4] for row in rows}


def of_operators_files(choices, front, remedy):
    """The risks of a file of settings that has changed since the last start, and of a certificate that ends soon."""
    try:
        names = changed(choices.values, wanted_values(choices))
        risks = front.risks(remedy)
    except (OSError, ValueError) as error:
        return [redundancy.Risk("degraded", "settings", f"the next start refuses them: {str(error).rstrip('.')}", "")]
    cause = f"{choices.config} has changed in {', '.join(names)}"
    return risks + [redundancy.Risk("degraded", "settings", cause, remedy)] * bool(names)


def of_passwords(folder: DataDirectory, remedy: str) -> list[redundancy.Risk]:
    change = folder.password_change()
    cause = change and f"their change has done {change.completed} of {FINISHED} steps"
    return [redundancy.Risk("degraded", "passwords", cause, remedy)] if cause else []


def outdated(cluster):
    settings = cluster.settings
    remedy = settings.stop_command().replace("./stop.sh", "Run ./start.sh --cluster", 1)
    risks = redundancy.of_configuration(cluster.differences, remedy)
    if risks and redundancy.of_configuration(partial(cluster.differences, SERVERS[0]), remedy):
        risks = [replace(risk, remedy=f"{remedy} --rolling-restart") if risk.remedy == remedy else risk for risk in risks]
    risks += of_passwords(settings, f"{remedy} --new-passwords")
    return risks + cluster.tiers["sql"].left_to_operator() + of_operators_files(settings.choices, settings.front, remedy)


def dead_letters(cluster: Cluster) -> list[redundancy.Risk]:
    return backup.dead_letter_risks(partial(backup.ask_broker, cluster))


def print_conditions(store: str) -> None:
    if store == "cockroach":
        print(cockroach.CONDITIONS, flush=True)


def print_table(rows):
    """True if all are healthy."""
    print(f"{'component':<14} {'state':<8} {'pid':>7} {'memory':>9}  {'ports':<18} health")
    for name, state, pid, memory, complaint, note, ports in rows:
        size = f"{memory / 2**20:.1f} MiB" if pid else "-"
        print(f"{name:<14} {state:<8} {pid or '-':>7} {size:>9}  {ports:<18} {complaint or note}")
    unwell = [row[0] for row in rows if row[4]]
    total = sum(row[3] for row in rows) / 2**20
    not_well = f"; not: {', '.join(unwell)}" if unwell else ""
    print(f"{len(rows) - len(unwell)} of {len(rows)} are healthy; {total:.0f} MiB{not_well}")
    return not unwell


def print_redis_port(cluster):
    port = cluster.settings.choices.redis_port
    if port and cluster.is_running("haproxy") and any(api.running() for api in cluster.tiers["api"].components):
        front = cluster.settings.front
        print(f"    Redis port   {front.url(port, 'redis')}   try: {front.redis_example(port)}")


def print_welcome(cluster):
    settings = cluster.settings
    ports, secrets = settings.ports, settings.data / "secrets"
    url = settings.front.url(ports.of("nginx"))
    print("\n  Armazém, as a cluster")
    if cluster.is_running("nginx"):
        print(f"    API          {url}/store\n    Swagger UI   {url}/swagger-ui/index.html\n    Console      {url}/")
    print_redis_port(cluster)
    if cluster.is_running("rabbitmq-1"):
        print(f"    RabbitMQ     http://127.0.0.1:{ports.of('rabbitmq-management', 1)}   user operator, "
              f"password: cat {secrets / 'rabbitmq-operator'}")
    if cluster.is_running("haproxy"):
        print(f"    HAProxy      http://127.0.0.1:{ports.of('haproxy-stats')}")
    print(f"    Data, logs   {settings.data}   (passwords: {secrets})")
    print_conditions(settings.choices.sql)
    option = "" if settings.is_default() else f" --data {settings.data}"
    print(f"""
  Status:        ./start.sh --cluster --status{option}
  Break a part:  ./stop.sh redis-1{option}       repair it: ./start.sh --cluster{option}
  Stop it:       ./stop.sh{option}               the data stays; --wipe removes it too
""")
