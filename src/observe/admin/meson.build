layer_sources += files(
  'alert_bounces.c',
  'alert_list.c',
  'alert_mail.c',
  'alert_text.c',
  'alerts.c',
  'gather.c',
  'graphs.c',
  'overview.c',
  'page_parts.c',
  'readiness.c',
  'status_page.c',
)
layer_sources += configure_file(input: ['status.css', 'status.js'], output: 'page_files.c', capture: true,
  command: [embed_files, 'status_files', 'admin', '@INPUT@'])
