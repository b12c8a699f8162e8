layer_sources += files(
  'autocreate.c',
  'mail_metadata.c',
  'mail_quota.c',
  'mailbox_acl.c',
  'mailbox_call.c',
  'mailbox_create.c',
  'mailbox_delete.c',
  'mailbox_op.c',
  'mailbox_rename.c',
  'mailbox_subscribe.c',
  'metadata_cyrus.c',
  'placement.c',
)
