/* archive_label.c - the object "label". Reading it proves that the archive is reachable and that the key is right. */
#include <errno.h>
#include <sys/random.h>

#include "archive.h"
#include "keyring.h"
#include "object_store.h"

bool archive_read_label(struct archive *a, struct archive_label *label_r, struct fault *why)
{
	struct buffer sealed = { 0 }, plain = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = ARCHIVE_LABEL, .to = &sealed };
	struct cursor c;
	uint8_t renewed;
	bool ok;

	*label_r = (struct archive_label){ 0 };
	if (object_store_send(a->objects, &get) != OBJECT_OK) {
		buffer_fini(&sealed);
		*why = get.why;
		return get.result == OBJECT_MISSING;
	}
	label_r->key = sealed_key_id(buffer_bytes(&sealed));
	ok = keyring_unseal(a->keys, ARCHIVE_LABEL, buffer_bytes(&sealed), &plain, why);
	c = cursor_of(buffer_bytes(&plain));
	if (ok && (!cursor_u64le(&c, &label_r->identity) || !cursor_u64le(&c, &label_r->site)))
		ok = fault_set(why, FAULT_OPERATOR, "the label is too short");
	label_r->is_renewed = ok && cursor_u8(&c, &renewed) && renewed != 0;
	buffer_fini(&sealed);
	buffer_fini(&plain);
	return ok || fault_context(why, "%s", object_store_url(a->objects));
}

static bool make_random_identity(uint64_t *identity_r, struct fault *why)
{
	if (getrandom(identity_r, sizeof(*identity_r), 0) != (ssize_t)sizeof(*identity_r))
		return fault_errno(why, FAULT_OPERATOR, errno, "no random bytes");
	*identity_r |= 1;
	return true;
}

bool archive_write_label(struct archive *a, const struct archive_label *label, struct fault *why)
{
	struct object_request put = { .method = OBJECT_PUT,
		                      .name = ARCHIVE_LABEL,
		                      .keeps_existing = label->identity == 0 };
	struct buffer plain = { 0 }, sealed = { 0 };
	uint64_t identity = label->identity;

	if (identity == 0 && !make_random_identity(&identity, why))
		return false;
	buffer_add_u64le(&plain, identity);
	buffer_add_u64le(&plain, label->site);
	buffer_add_u8(&plain, label->is_renewed);
	keyring_seal(a->keys, ARCHIVE_LABEL, buffer_bytes(&plain), &sealed);
	put.content = buffer_bytes(&sealed);
	if (object_store_send(a->objects, &put) != OBJECT_OK)
		*why = put.why;
	buffer_fini(&plain);
	buffer_fini(&sealed);
	return put.result == OBJECT_OK;
}

bool archive_renew_label(struct archive *a, uint64_t site, struct fault *why)
{
	struct archive_label label = { .site = site, .is_renewed = true };

	return make_random_identity(&label.identity, why) && archive_write_label(a, &label, why);
}
