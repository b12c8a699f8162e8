layer_sources += files(
  'dir_etcd.c',
  'dir_etcd_copy.c',
  'dir_etcd_graves.c',
  'dir_etcd_lease.c',
  'dir_etcd_member.c',
  'dir_etcd_registry.c',
  'dir_etcd_survey.c',
  'dir_etcd_scan.c',
  'dir_etcd_watch.c',
  'dir_etcd_write.c',
)
