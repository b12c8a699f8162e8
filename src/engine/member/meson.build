layer_sources += files(
  'comparison.c',
  'core_events.c',
  'last_failover.c',
  'listed.c',
  'local_member.c',
  'mailbox_list.c',
  'member_directory.c',
  'member_join.c',
  'member_status.c',
  'member_term.c',
  'moving_trees.c',
  'own_partitions.c',
  'progress.c',
  'witness.c',
  'witness_process.c',
  'writer.c',
)
layer_dirs = ['partition', 'peers']
