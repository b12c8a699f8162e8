layer_sources += files(
  'cluster_common.c',
  'deleted_mail.c',
  'route_access.c',
  'route_audit.c',
  'route_deleted.c',
  'route_mailboxes.c',
  'route_moves.c',
  'route_servers.c',
  'route_status.c',
  'route_trace.c',
)
