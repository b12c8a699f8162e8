/* backend_config.c - what a backend wants of its configuration, and the limits that it has from there. */
#include <stdlib.h>

#include "acl_inherit.h"
#include "address_forms.h"
#include "alloc.h"
#include "autocreate.h"
#include "backend_private.h"
#include "converter.h"
#include "cyrus_spool.h"
#include "lists.h"
#include "outbox.h"
#include "placement.h"
#include "quota_warnings.h"
#include "scripts.h"
#include "server_entries.h"
#include "server_key.h"

static bool check_mupdate_server(const struct config *c, struct fault *why)
{
	struct bytes word;

	return config_word(c, "mupdate_server", 0, &word) ||
	       config_fault(c, "mupdate_server", why, "is missing; a backend needs it");
}

static bool check_imap_listen(const struct config *c, struct fault *why)
{
	return config_is_set(c, "imap_listen") || config_is_set(c, "imaps_listen") ||
	       config_fault(c, "imap_listen", why, "is missing; give it, imaps_listen, or both");
}

config_check_fn *const backend_checks[] = {
	check_mupdate_server,
	placement_check,
	server_key_check_config,
	cyrus_spool_check,
	scripts_check_config,
	lists_check,
	outbox_check,
	check_imap_listen,
	autocreate_check,
	quota_warnings_check_config,
	acl_check_config,
	recipient_delimiter_check,
	member_check_config,
	converter_check,
	NULL,
};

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
	l->user = (struct user_limits){
		.folders = config_number(c, "max_user_folders"),
		.subscriptions = config_number(c, "max_user_subscriptions"),
		.metadata = config_number(c, "max_user_metadata"),
		.metadata_elsewhere = server_entries_usage,
		.config = c,
	};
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
	inflight_configure(&b->mail.inflight, c);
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
