/* grants.c - the keys of one mailbox. */
#include "grants_private.h"

#include "user_name.h"

/* Each key repeats the name. Beyond this a mailbox is proposed to anyone, so that nobody fills the index through an
 * ACL. */
#define REPEATED_BYTES_MAX (64u << 10)

typedef enum kv_result key_fn(struct kv_txn *t, size_t table, struct bytes key);

const struct names grants_namings[GRANTS_NAMINGS] = { { .virt = false }, { .virt = true } };

void grants_add_grantee(struct buffer *to, struct bytes user)
{
	struct buffer scratch = { 0 };

	user_name_lower(names_decode_user(user, &scratch), to);
	buffer_fini(&scratch);
}

static bool is_owner(struct bytes name, struct bytes grantee)
{
	for (size_t i = 0; i < GRANTS_NAMINGS; i++) {
		if (names_is_owner(&grants_namings[i], name, grantee))
			return true;
	}
	return false;
}

/* Make KEY that of the entry of WHO in the mailbox NAME. False: it needs none. */
static bool make_key(struct bytes name, struct bytes who, struct buffer *key)
{
	buffer_clear(key);
	buffer_add_str(key, GRANTS_MARK);
	if (acl_is_group(who)) {
		buffer_add(key, who);
	} else if (!bytes_equal_str(who, "anyone")) {
		grants_add_grantee(key, who);
		if (is_owner(name, bytes_from(buffer_bytes(key), 1)))
			return false;
	}
	/* What a key cannot hold is proposed to anyone. */
	if (key->n + name.n >= KV_KEY_MAX || bytes_find(buffer_bytes(key), '\t') < key->n)
		key->n = 1;
	buffer_add_u8(key, '\t');
	buffer_add(key, name);
	return true;
}

static enum kv_result each_key(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl, key_fn *fn)
{
	struct buffer key = { 0 };
	enum kv_result r = KV_OK;
	size_t repeated = 0;
	struct bytes who;
	acl_rights_t rights;

	if (name.n > GRANTS_NAME_MAX)
		return KV_OK;
	while (r == KV_OK && repeated <= REPEATED_BYTES_MAX && acl_next(&acl, &who, &rights)) {
		if ((rights & ACL_LOOKUP) == 0 || who.p[0] == '-')
			continue;
		repeated += name.n;
		if (make_key(name, repeated > REPEATED_BYTES_MAX ? BYTES_LIT("anyone") : who, &key))
			r = fn(t, table, buffer_bytes(&key));
	}
	buffer_fini(&key);
	return r;
}

static enum kv_result put_key(struct kv_txn *t, size_t table, struct bytes key)
{
	return kv_put(t, table, key, BYTES_LIT(""));
}

/* Several entries may have the same key. */
static enum kv_result delete_key(struct kv_txn *t, size_t table, struct bytes key)
{
	enum kv_result r = kv_del(t, table, key);

	return r == KV_NOT_FOUND ? KV_OK : r;
}

enum kv_result grants_add(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl)
{
	return each_key(t, table, name, acl, put_key);
}

enum kv_result grants_remove(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl)
{
	return each_key(t, table, name, acl, delete_key);
}

struct bytes grants_key_name(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT(GRANTS_MARK)) ? bytes_from(key, bytes_find(key, '\t') + 1) : BYTES_NONE;
}
