layer_sources += files(
  'backup_cluster.c',
  'backup_inspect.c',
  'backup_key_copy.c',
  'backup_request.c',
  'backup_settings.c',
  'backup_waiting.c',
  'backup_worker.c',
  'host_files_restore.c',
  'host_files_save.c',
  'restore_host.c',
  'restore_test.c',
  'scheduled_test.c',
)
