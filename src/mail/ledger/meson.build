layer_sources += files(
  'hash_index.c',
  'ledger_cache.c',
  'ledger_emails.c',
  'ledger_follow.c',
  'ledger_history.c',
  'ledger_identify.c',
  'ledger_keywords.c',
  'ledger_log.c',
  'ledger_snapshot.c',
  'ledger_store.c',
  'thread_map.c',
)
