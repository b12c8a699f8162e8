layer_sources += files(
  'cmd_queue.c',
  'cmd_queue_serve.c',
  'queue_actions.c',
  'queue_hosts.c',
  'queue_process.c',
  'queue_scan.c',
  'queue_streams.c',
)
layer_dirs = ['copies']
