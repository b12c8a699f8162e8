layer_sources += files(
  'cmd_host.c',
  'host_changes.c',
  'host_edits.c',
  'host_local.c',
  'host_reboot.c',
  'host_records.c',
  'host_service.c',
  'host_table.c',
  'plan_directory.c',
  'plan_files.c',
  'plan_revisions.c',
  'plan_steps.c',
)
