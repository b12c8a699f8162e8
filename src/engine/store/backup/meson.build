layer_sources += files(
  'backup_base.c',
  'backup_cut.c',
  'backup_damage.c',
  'backup_manifest.c',
  'backup_packs.c',
  'backup_reader.c',
  'backup_set.c',
  'backup_time.c',
  'backup_verify.c',
  'backup_writer.c',
  'store_backup.c',
  'store_restore.c',
)
