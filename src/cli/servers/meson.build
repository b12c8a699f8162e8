layer_sources += files(
  'cmd_clock.c',
  'cmd_crash.c',
  'cmd_daemons.c',
  'cmd_failover.c',
  'cmd_frontend.c',
  'cmd_mailbox.c',
  'cmd_replace.c',
  'cmd_resync.c',
  'cmd_server.c',
  'cmd_server_trust.c',
)
