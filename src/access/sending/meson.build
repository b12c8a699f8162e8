layer_sources += files(
  'muted_account.c',
  'send_limit.c',
  'sending.c',
  'sent_counts.c',
)
layer_deps = [dep_ssl]
