layer_sources += files(
  'backend_jmap_wing.c',
  'jmap_call.c',
  'jmap_history.c',
  'jmap_states.c',
)
layer_dirs = ['contacts', 'mailboxes', 'objects', 'push', 'reading', 'search', 'submission', 'writing']
