layer_sources += files(
  'send_limit.c',
  'sending.c',
  'sent_counts.c',
)
layer_deps = [dep_ssl]
