/* fe_postfix_log.h - writes the journal's entries from Postfix to the trace record, and keeps the position in the
 * journal. The functions block, and are used by one thread. */
#ifndef ROOST_FRONTEND_QUEUE_FE_POSTFIX_LOG_H
#define ROOST_FRONTEND_QUEUE_FE_POSTFIX_LOG_H

#include <jansson.h>

#include "buffer.h"
#include "config.h"

#define FE_RECENT_LOCAL_MESSAGES 64

struct fe_postfix_log {
	const struct config *config;
	struct buffer cursor; /* of the last entry that was recorded; empty: there is none */

	/* Private. */
	char *cursor_path;
	bool is_saved;
	struct fe_local_message {
		char id[33];
		bool is_probe;
	} local[FE_RECENT_LOCAL_MESSAGES]; /* the latest ones that have come from this host without a user */
	size_t local_count;
};

void fe_postfix_log_init(struct fe_postfix_log *log, const struct config *config);
/* ENTRY is a line of `journalctl --output=json`. */
void fe_postfix_log_add(struct fe_postfix_log *log, const json_t *entry);
/* Store the cursor, after the events before it. */
void fe_postfix_log_save(struct fe_postfix_log *log);
void fe_postfix_log_fini(struct fe_postfix_log *log);

#endif
