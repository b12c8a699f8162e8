/* archive_site.h - what the registry says about the archive. */
#ifndef ROOST_ACCOUNTS_ARCHIVE_SITE_H
#define ROOST_ACCOUNTS_ARCHIVE_SITE_H

#include "account.h"

/* The site's id, lent by T; empty until the cluster keeps accounts. */
static inline const char *archive_site_id(struct registry_txn *t)
{
	return json_get_text(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_ID_RECORD)), "id");
}

/* Whether the masters bring all mail back to their disks, and archive nothing. */
static inline bool archive_site_is_recalling(struct registry_txn *t)
{
	return json_get_flag(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_ARCHIVE_RECORD)), "recall");
}

/* Counts the calls of the next function, after each of which the members read the label and retry immediately. */
static inline uint64_t archive_site_requests(struct registry_txn *t)
{
	return json_get_number(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_ARCHIVE_RECORD)), "requests");
}

static inline void archive_site_wake_members(struct registry_txn *t)
{
	const uint64_t requests = archive_site_requests(t) + 1;

	registry_set_number(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_ARCHIVE_RECORD)), "requests", requests);
}

static inline void archive_site_set_recalling(struct registry_txn *t, bool is_recalling)
{
	archive_site_wake_members(t);
	registry_set_flag(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_ARCHIVE_RECORD)), "recall", is_recalling);
}

#endif
