"""The archive of a cluster: full copies and PostgreSQL's log, which pgBackRest stores (docs/design/backups.md).

repository.py    the calls of pgBackRest
records.py       what the archive says of each cluster that has written to it
progress.py      what the database says of its archive
site.py          whether this node's files are a copy
log_files.py     the names of the log's files across failovers
sender.py        the guard's duty
upkeep.py        the search for gaps, and the retention; keeper.py says when
commits.py       the times of commits in the archived log
extraction.py    the dump of a past state, which __main__.py offers to the start scripts
"""
