layer_sources += files(
  'admin_link.c',
  'cluster.c',
  'http_get.c',
  'imap_admin.c',
  'master_call.c',
  'masters.c',
  'mupdate_visit.c',
  'registry_remote.c',
  'site_naming.c',
  'tree_home.c',
  'user_data_remote.c',
  'user_usage.c',
)
