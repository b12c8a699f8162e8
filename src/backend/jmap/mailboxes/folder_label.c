/* folder_label.c - a level is converted as IMAP would convert the name of a folder in an inbox. */
#include "folder_label.h"

#include <stdlib.h>
#include <utf8proc.h>

#include "jmap_limits.h"

#define MODEL_USER "u"
#define MODEL_PREFIX "user." MODEL_USER "."
#define EXTERNAL_PREFIX_SIZE sizeof("INBOX") /* with the separator */

static struct names model_names(const struct names *n)
{
	return (struct names){ .unix_sep = n->unix_sep,
		               .sep = n->sep,
		               .is_utf8 = true,
		               .user = BYTES_LIT(MODEL_USER),
		               .config = n->config };
}

struct bytes folder_last_level(struct bytes internal)
{
	const size_t domain_end = bytes_find(internal, '!');
	const struct bytes local = domain_end < internal.n ? bytes_from(internal, domain_end + 1) : internal;
	const size_t dot = bytes_rfind(local, '.');

	return dot < local.n ? bytes_from(local, dot + 1) : local;
}

struct bytes folder_label_of(const struct names *n, struct bytes level, struct arena *a)
{
	const struct names model = model_names(n);
	struct buffer external = { 0 };
	struct bytes label;

	if (bytes_find(level, '&') == level.n && bytes_find(level, '^') == level.n && bytes_find(level, '%') == level.n)
		return level;
	names_to_external(&model, bytes_of(arena_printf(a, MODEL_PREFIX "%.*s", BYTES_FMT(level))), &external);
	label = arena_copy(a, bytes_from(buffer_bytes(&external), EXTERNAL_PREFIX_SIZE));
	buffer_fini(&external);
	return label;
}

static struct bytes composed_label(struct bytes label, struct arena *a)
{
	utf8proc_uint8_t *text = NULL;
	const utf8proc_ssize_t n = utf8proc_map(label.p, (utf8proc_ssize_t)label.n, &text,
	                                        UTF8PROC_STABLE | UTF8PROC_COMPOSE);

	if (n >= 0)
		label = arena_copy(a, bytes_make(text, (size_t)n));
	free(text);
	return label;
}

bool folder_level_of(const struct names *n, struct bytes label, struct arena *a, struct bytes *level_r,
                     struct fault *why)
{
	const struct names model = model_names(n);
	struct buffer external = { 0 }, internal = { 0 };
	bool ok;

	if (label.n == 0 || label.n > JMAP_MAX_MAILBOX_NAME)
		return fault_set(why, FAULT_CLIENT, "a name has 1 to %d bytes", JMAP_MAX_MAILBOX_NAME);
	label = composed_label(label, a);
	if (bytes_find(label, (uint8_t)n->sep) < label.n)
		return fault_set(why, FAULT_CLIENT, "a name must not contain '%c', which separates levels in IMAP",
		                 n->sep);
	buffer_addf(&external, "INBOX%c", n->sep);
	buffer_add(&external, label);
	ok = names_to_internal(&model, buffer_bytes(&external), &internal, why);
	*level_r = arena_copy(a, bytes_from(buffer_bytes(&internal), sizeof(MODEL_PREFIX) - 1));
	buffer_fini(&external);
	buffer_fini(&internal);
	return ok && ((names_is_canonical(*level_r) && bytes_equal(folder_label_of(n, *level_r, a), label)) ||
	              fault_set(why, FAULT_CLIENT, "the name contains a reserved character"));
}
