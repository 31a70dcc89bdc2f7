# Replicated tables, transactions over them, the checkers of histories, and mutual exclusion.
cairn_module(extras/tables/exclusion PURE .)
cairn_module(extras/tables/replication LIBCAIRN PURE . WITHOUT merger redo txn)
cairn_module(extras/tables/replication/txn LIBCAIRN PURE .)
cairn_module(extras/tables/replication/merger LIBCAIRN)
cairn_module(extras/tables/replication/redo LIBCAIRN USES ${jansson} ${zstd})
cairn_module(extras/tables/history/record LIBCAIRN USES ${jansson})
cairn_module(extras/tables/history WITHOUT record USES ${jansson})
# A rank is a client too, when it coordinates a transaction.
cairn_module(extras/tables/client/core LIBCAIRN)
cairn_module(extras/tables/client/txn LIBCAIRN)
cairn_module(extras/tables/client WITHOUT core txn USES ${jansson})
cairn_module(extras/tables/rank LIBCAIRN MPI)
list(APPEND rank_modules tables)
