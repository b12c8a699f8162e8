layer_sources += files(
  'cmd_domain.c',
  'cmd_quota.c',
  'domain_edit.c',
  'quota_remote.c',
  'quota_size.c',
)
