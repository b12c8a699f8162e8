layer_sources += files(
  'cmd_demo.c',
  'demo_clients.c',
  'demo_kills.c',
  'demo_view.c',
  'murder.c',
  'murder_children.c',
  'murder_files.c',
  'murder_ready.c',
  'murder_report.c',
  'murder_site.c',
  'murder_users.c',
)
