"""The pages of the console about processes and tiers. In a file of its own, so that it runs beside test_console.py."""


def test_cluster(show_console):
    pages = "server", "cluster", "slow"
    show_console("console_cluster.mjs", [f"{page}-{scheme}" for scheme in ("light", "dark") for page in pages])
