/* backend_config.c - what a backend wants of its configuration, and the limits that it has from there. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "autocreate.h"
#include "backend_private.h"
#include "lists.h"
#include "outbox.h"
#include "placement.h"
#include "scripts.h"

bool backend_check_config(const struct config *c, struct fault *why)
{
	struct bytes word;

	if (!config_word(c, "mupdate_server", 0, &word))
		return config_fault(c, "mupdate_server", why, "is missing; a backend needs it");
	if (!placement_check(c, why) || !scripts_check_config(c, why) || !lists_check(c, why) ||
	    !outbox_check(c, why))
		return false;
	if (config_string(c, "imap_listen") == NULL && config_string(c, "imaps_listen") == NULL)
		return config_fault(c, "imap_listen", why, "is missing; give it, imaps_listen, or both");
	return autocreate_check(c, why);
}

void backend_take_limits(struct backend *b)
{
	const struct config *c = b->cfg;
	struct backend_limits *l = must_calloc(1, sizeof(*l));

	l->max_message = config_number(c, "maxmessagesize");
	l->message_limit = (size_t)config_number(c, "imap_message_limit");
	l->max_search_mailboxes = (size_t)config_number(c, "imap_max_search_mailboxes");
	l->max_notify_mailboxes = (size_t)config_number(c, "imap_max_notify_mailboxes");
	l->max_contexts = (size_t)config_number(c, "imap_max_contexts");
	l->progress_ns = config_number(c, "imap_progress_ms") * 1000000;
	l->frame = (struct imap_frame_limits){
		.line = (size_t)config_number(c, "imap_max_line"),
		.literal = (size_t)config_number(c, "imap_max_literal"),
		.command = (size_t)config_number(c, "imap_max_command"),
		.message = (size_t)l->max_message,
		.messages = (size_t)config_number(c, "imap_max_append"),
	};
	if (l->frame.messages < l->frame.message)
		l->frame.messages = l->frame.message;
	l->command = (struct imap_command_limits){
		.list = (size_t)config_number(c, "imap_max_list"),
		.depth = (size_t)config_number(c, "imap_max_depth"),
	};
	l->older = b->limits;
	b->limits = l;
	atomic_store(&b->inflight.max, config_number(c, "max_inflight"));
}

void backend_free_limits(struct backend *b)
{
	const struct backend_limits *l = b->limits;

	while (l != NULL) {
		const struct backend_limits *older = l->older;

		free((void *)(uintptr_t)l);
		l = older;
	}
}

bool backend_keeps_deleted(const struct backend *b)
{
	return config_number(b->cfg, "expunge_delay") > 0 &&
	       strcmp(config_string(b->cfg, "delete_mode"), "delayed") == 0 &&
	       store_set_level(b->stores) >= STORE_LEVEL_SET_ASIDE;
}
