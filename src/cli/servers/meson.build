layer_sources += files(
  'standby_list.c',
  'verb_failover.c',
  'verb_frontend.c',
  'verb_mailbox.c',
  'verb_replace.c',
  'verb_resync.c',
  'verb_server.c',
  'verb_standby.c',
)
