/* upload_store.c - an upload is a message in the account's hidden mailbox: a header, and then the bytes unchanged
 * (docs/internals/formats.md, "Uploads"). Its id has its UID, and a key that no other upload has. */

#include <openssl/sha.h>

#include "arena_grow.h"
#include "clock.h"
#include "collection_rights.h"
#include "domains.h"
#include "hidden_mailbox.h"
#include "new_message.h"
#include "reading_private.h"
#include "view_find.h"

#define UPLOAD_MIN_WEIGHT (64u << 10) /* so that the quota also limits their number */
#define UPLOAD_DOMAIN "@uploads.invalid"
#define UPLOAD_KEY_DIGITS (2 * SESSION_ID_SIZE)
/* Cyrus requires a unique file name in a collection, if the user is moved there. */
#define UPLOAD_HEADER_FORMAT \
	"From: %s" UPLOAD_DOMAIN "\r\nMessage-ID: <%s" UPLOAD_DOMAIN ">\r\n" \
	"Content-Disposition: attachment; filename=%s\r\n" \
	"Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: binary\r\n\r\n"
#define UPLOAD_HEADER_SIZE (sizeof(UPLOAD_HEADER_FORMAT) - 1 + 3 * (UPLOAD_KEY_DIGITS - 2))

/* In hexadecimal digits. */
struct upload_key {
	char text[UPLOAD_KEY_DIGITS + 1];
};

static struct upload_key upload_key_of(const uint8_t *bytes)
{
	struct upload_key key = { "" };

	bytes_write_hex(key.text, bytes_make(bytes, SESSION_ID_SIZE));
	return key;
}

/* It is derived from the id of the user's account, which survives a rename. */
static struct upload_key uploader_key(const struct call *c)
{
	const struct bytes user = bytes_of(c->head.user_id[0] != '\0' ? c->head.user_id : c->head.user);
	uint8_t digest[SHA256_DIGEST_LENGTH];

	return upload_key_of(SHA256(user.p, user.n, digest));
}

/* The key in the field NAME of M, lent by V. It is empty if M is not an upload. */
static struct bytes stored_upload_key(struct store_view *v, const struct message *m, const char *name)
{
	struct bytes structure, header, value;
	struct fault why;
	int64_t sent;

	if (store_view_summary(v, m, &structure, &why) != STORE_OK || !mime_blob_header(structure, &header, &sent))
		return BYTES_NONE;
	value = bytes_trim(mime_field(header, name));
	value = bytes_from(value, bytes_starts(value, BYTES_LIT("<")));
	return bytes_starts(bytes_from(value, UPLOAD_KEY_DIGITS), BYTES_LIT(UPLOAD_DOMAIN))
	               ? bytes_sub(value, 0, UPLOAD_KEY_DIGITS)
	               : BYTES_NONE;
}

bool upload_is_ours(struct store_view *v, const struct message *m)
{
	return stored_upload_key(v, m, "From").n > 0;
}

/* ---- reading ---- */

static enum blob_result find_upload(struct call *c, struct store_view *v, struct bytes id, struct body_handle *h_r)
{
	const struct bytes key = bytes_sub(id, 1, UPLOAD_KEY_DIGITS);
	const struct upload_key uploader = uploader_key(c);
	enum store_result result;
	struct mailbox box;
	struct message m;
	struct fault why;
	uint64_t uid;

	if (!bytes_to_u64(bytes_from(id, 1 + UPLOAD_KEY_DIGITS), UINT32_MAX, &uid))
		return BLOB_NOT_FOUND;
	result = hidden_mailbox_find(v, c->root, HIDDEN_UPLOADS, &box, &why);
	if (result == STORE_OK)
		result = store_view_message(v, box.id, (uint32_t)uid, &m, &why);
	if (result == STORE_FAILED)
		return jmap_body_fail(c, &why);
	if (result != STORE_OK || !bytes_equal_str(stored_upload_key(v, &m, "From"), uploader.text) ||
	    !bytes_equal(stored_upload_key(v, &m, "Message-ID"), key))
		return BLOB_NOT_FOUND;
	return jmap_body_of(c, v, &m, h_r);
}

enum blob_result upload_read(struct call *c, struct bytes id, struct blob_slice *s)
{
	struct store_view *v = call_view(c);
	struct body_handle h;
	const enum blob_result result = v != NULL ? find_upload(c, v, id, &h) : BLOB_FAILED;

	store_view_close(&v);
	if (result != BLOB_FOUND)
		return result;
	s->size = h.size - UPLOAD_HEADER_SIZE;
	return jmap_body_read(c, &h, (struct body_range){ s->range.off + UPLOAD_HEADER_SIZE, s->range.len }, s->to);
}

/* ---- the limit ---- */

uint64_t upload_weight(uint64_t size)
{
	return size > UPLOAD_MIN_WEIGHT ? size : UPLOAD_MIN_WEIGHT;
}

/* Remove COUNT messages of MAILBOX, with no view open. */
static bool upload_remove(struct mail_task *t, mailbox_id_t mailbox, const struct uid_range *uids, size_t count,
                          struct mail_error *e)
{
	struct intent in = { .op = INTENT_EXPUNGE,
		             .expunge = { .mailbox = mailbox, .uids = uids, .uid_count = count, .most = count } };
	struct mail_step step = { .start = mail_step_submit, .arg = &in };
	const bool ok = count == 0 || mail_task_run(t, &(struct mail_step *){ &step }, 1);

	*e = step.error;
	return ok;
}

/* The user's oldest uploads that exceed the quota, in A. Later ones than NEWEST are left to their own calls. */
static struct uid_range *surplus_uploads(struct call *c, struct store_view *v, mailbox_id_t mailbox, uint32_t newest,
                                         struct arena *a, size_t *count_r)
{
	const uint64_t quota = config_number(c->backend->cfg, "jmap_upload_quota");
	const struct upload_key uploader = uploader_key(c);
	size_t count = 0, cap = 0, size_cap = 0;
	struct uid_range *uids = NULL;
	uint64_t *sizes = NULL, total = 0;
	struct view_messages it;
	struct mailbox box;
	struct message m;

	*count_r = 0;
	if (store_view_mailbox_by_id(v, mailbox, &box, NULL) != STORE_OK ||
	    box.bytes + (uint64_t)box.exists * UPLOAD_MIN_WEIGHT <= quota)
		return NULL;
	store_view_messages(v, mailbox, 1, &it);
	while (view_messages_next(&it, &m) && m.uid <= newest) {
		if (!bytes_equal_str(stored_upload_key(v, &m, "From"), uploader.text))
			continue;
		uids = arena_grow(a, uids, count, &cap, sizeof(*uids));
		sizes = arena_grow(a, sizes, count, &size_cap, sizeof(*sizes));
		uids[count] = (struct uid_range){ m.uid, m.uid };
		total += sizes[count++] = upload_weight(m.size - UPLOAD_HEADER_SIZE);
	}
	view_messages_end(&it);
	while (*count_r + 1 < count && total > quota)
		total -= sizes[(*count_r)++];
	return uids;
}

/* Repeating this changes nothing, so it needs no place. */
static bool remove_surplus_uploads(struct call *c, mailbox_id_t mailbox, uint32_t newest)
{
	struct store_view *v = call_view(c);
	const struct uid_range *uids;
	struct arena a = { 0 };
	struct mail_error e;
	size_t count;
	bool ok;

	if (v == NULL)
		return false;
	uids = surplus_uploads(c, v, mailbox, newest, &a, &count);
	store_view_close(&v);
	ok = upload_remove(&c->task, mailbox, uids, count, &e) || jmap_refuse_with(c, &e);
	arena_fini(&a);
	return ok;
}

/* ---- storing ---- */

/* An upload is of use only to a user who can add mail or cards to the account. */
static bool may_upload(struct call *c)
{
	struct store_view *v = call_view(c);
	struct view_names it;
	struct mailbox m;
	struct bytes name;
	mailbox_id_t id;
	bool may = false;

	if (v == NULL)
		return false;
	store_view_tree(v, c->root, &it);
	while (!may && view_names_next(&it, &name, &id))
		may = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK &&
		      (c->is_owner || mail_may(&c->task.user, MAY_INSERT, name, m.acl) ||
		       (mailbox_type_of(m.acl) == MAILBOX_ADDRESSBOOK &&
		        (collection_rights(&c->task.user.names, name, m.acl) & ACL_INSERT) != 0));
	view_names_end(&it);
	store_view_close(&v);
	return may || call_fail(c, "accountReadOnly", "the user may not add mail to any mailbox of this account");
}

static bool check_domain_has_room(struct call *c, uint64_t size)
{
	return domains_have_hidden_room(c->backend->domains, c->root, size) ||
	       jmap_refuse(c, "overQuota", "the upload does not fit into the domain's quota");
}

/* Returns the UID, or 0. */
static uint32_t append_upload(struct call *c, struct call_place place, const struct upload_key *key, struct bytes data)
{
	const struct upload_key uploader = uploader_key(c);
	struct arena a = { 0 };
	struct append_target target = { .mailbox = hidden_mailbox_name(c->root, HIDDEN_UPLOADS, &a),
		                        .internaldate = clock_wall_s(),
		                        .quota = QUOTA_CHECK_NONE };
	struct intent in = { .op = INTENT_APPEND, .append = { .targets = &target, .target_count = 1 } };
	struct buffer message = { 0 };
	const struct mail_step *step;

	buffer_addf(&message, UPLOAD_HEADER_FORMAT, uploader.text, key->text, key->text);
	buffer_add(&message, data);
	in.append.body = buffer_bytes(&message);
	in.append.structure = new_message_prepare(&c->backend->mail, in.append.body, &message_as_stored, &a).structure;
	step = jmap_change(c, place, mail_step_submit, &in);
	buffer_fini(&message);
	arena_fini(&a);
	return step != NULL ? step->answer.new_uids[0].first : 0;
}

const char *jmap_blob_store(struct call *c, struct call_place place, struct bytes data)
{
	const uint64_t max = c->backend->limits->max_message;
	uint8_t unique[SESSION_ID_SIZE];
	struct upload_key key;
	mailbox_id_t mailbox;
	struct mail_error e;
	uint32_t uid;

	if (data.n > max) {
		(void)jmap_refuse(c, "tooLarge", "a blob may have at most %llu bytes", (unsigned long long)max);
		return NULL;
	}
	if (!may_upload(c) || !check_domain_has_room(c, data.n) ||
	    !(hidden_mailbox_ensure(&c->task, c->root, HIDDEN_UPLOADS, &mailbox, &e) || jmap_refuse_with(c, &e)))
		return NULL;
	call_place_key(c, place, unique);
	key = upload_key_of(unique);
	uid = append_upload(c, place, &key, data);
	if (uid == 0 || !remove_surplus_uploads(c, mailbox, uid))
		return NULL;
	return arena_printf(&c->task.arena, "%c%s%u", BLOB_OF_UPLOAD, key.text, uid);
}

bool jmap_upload(struct call *c)
{
	const char *id = jmap_blob_store(c, (struct call_place){ 0, 0 }, c->data);
	const json_t *refusal = c->refusal;

	if (id == NULL)
		return refusal != NULL && call_fail(c, json_string_value(json_object_get(refusal, "type")), "%.*s",
		                                    BYTES_FMT(json_get_bytes(refusal, "description")));
	return call_respond(c, NULL,
	                    json_pack("{s:s, s:O?, s:I}", "blobId", id, "type",
	                              json_object_get(c->head.arguments, "type"), "size", (json_int_t)c->data.n));
}
