layer_sources += files(
  'cmd_dns.c',
  'cmd_domain.c',
  'cmd_quota.c',
  'dns_records.c',
  'domain_edit.c',
  'quota_remote.c',
  'quota_size.c',
)
