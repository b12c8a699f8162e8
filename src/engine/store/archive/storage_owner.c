/* storage_owner.c - the list of adoptions has one id on each line. It is not encrypted, so it needs no key rotation. */
#include "storage_owner.h"

#include <inttypes.h>
#include <stdio.h>

#include "object_store.h"

#define OWNER_LINE_LENGTH 17

/* All members of a cluster append the same line, so concurrent calls store the same list. */
static enum storage_right append_owner(struct object_store *s, struct buffer *list, struct bytes line,
                                       struct fault *why)
{
	struct object_request put = { .method = OBJECT_PUT, .name = STORAGE_OWNERS };

	buffer_add(list, line);
	put.content = buffer_bytes(list);
	if (object_store_send(s, &put) == OBJECT_OK)
		return STORAGE_OWNED;
	*why = put.why;
	return STORAGE_UNKNOWN;
}

static bool lists_owner(struct bytes list, struct bytes line)
{
	for (; list.n > 0; list = bytes_from(list, 1)) {
		if (bytes_starts(list, line))
			return true;
	}
	return false;
}

static enum storage_right judge_owners(struct object_store *s, struct buffer *list, uint64_t adoption,
                                       struct fault *why)
{
	char text[OWNER_LINE_LENGTH + 1] = "";
	const struct bytes line = bytes_make(text, OWNER_LINE_LENGTH);

	(void)snprintf(text, sizeof(text), "%016" PRIx64 "\n", adoption);
	if (adoption == 0 ? list->n == 0 : bytes_ends(buffer_bytes(list), line))
		return STORAGE_OWNED;
	if (adoption != 0 && !lists_owner(buffer_bytes(list), line))
		return append_owner(s, list, line, why);
	(void)fault_set(why, FAULT_OPERATOR,
	                "a restored copy of this cluster has adopted %s. Stop one of the two for good. "
	                "If this one remains, run: roost adopt-storage --yes",
	                object_store_url(s));
	return STORAGE_TAKEN;
}

enum storage_right storage_owner_check(struct object_store *s, struct storage_standing standing, struct fault *why)
{
	struct buffer list = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = STORAGE_OWNERS, .to = &list };
	enum storage_right right = STORAGE_UNKNOWN;

	if (standing.restored != 0) {
		(void)fault_set(why, FAULT_OPERATOR,
		                "this cluster was restored from backups, and deletes nothing from %s. "
		                "If the original no longer exists, run: roost adopt-storage --yes",
		                object_store_url(s));
		return STORAGE_NOT_ADOPTED;
	}
	if (object_store_send(s, &get) == OBJECT_FAILED)
		*why = get.why;
	else
		right = judge_owners(s, &list, standing.adoption, why);
	buffer_fini(&list);
	return right;
}
