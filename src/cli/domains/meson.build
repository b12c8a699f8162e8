layer_sources += files(
  'cmd_dkim.c',
  'cmd_dns.c',
  'cmd_domain.c',
  'cmd_quota.c',
  'dkim_material.c',
  'dns_check.c',
  'dns_lookup.c',
  'dns_records.c',
  'domain_edit.c',
  'quota_remote.c',
  'quota_size.c',
)
