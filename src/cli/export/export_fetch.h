/* export_fetch.h - reads one mailbox by IMAP for `roost export`, and changes nothing in it. */
#ifndef ROOST_VERBS_EXPORT_FETCH_H
#define ROOST_VERBS_EXPORT_FETCH_H

#include "export_files.h"
#include "imap_admin.h"

/* Write MAILBOX as the folder NAME (export_folder_begin()). A failure is in X. */
void export_fetch(struct export_files *x, struct imap_client *asker, struct bytes mailbox, const char *name);

#endif
