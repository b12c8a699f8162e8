/* etcd_kv.c - transactions and ranges. */
#include <stdlib.h>

#include "etcd_private.h"
#include "json.h"

void etcd_txn_fini(struct etcd_txn *t)
{
	buffer_fini(&t->compares);
	buffer_fini(&t->writes);
	buffer_fini(&t->reads);
	t->write_count = 0;
}

static void begin_compare(struct etcd_txn *t, struct bytes key)
{
	json_sep(&t->reads);
	buffer_add_str(&t->reads, "{\"requestRange\":{");
	etcd_add_bytes(&t->reads, "key", key);
	buffer_add_str(&t->reads, "}}");
	json_sep(&t->compares);
	buffer_add_u8(&t->compares, '{');
	etcd_add_bytes(&t->compares, "key", key);
}

void etcd_txn_if_equal(struct etcd_txn *t, struct bytes key, struct bytes value)
{
	begin_compare(t, key);
	buffer_add_str(&t->compares, ",\"target\":\"VALUE\"");
	etcd_add_bytes(&t->compares, "value", value);
	buffer_add_u8(&t->compares, '}');
}

void etcd_txn_if_absent(struct etcd_txn *t, struct bytes key)
{
	begin_compare(t, key);
	buffer_add_str(&t->compares, ",\"target\":\"CREATE\",\"createRevision\":\"0\"}");
}

void etcd_txn_put(struct etcd_txn *t, struct bytes key, struct bytes value, int64_t lease)
{
	t->write_count++;
	json_sep(&t->writes);
	buffer_add_str(&t->writes, "{\"requestPut\":{");
	etcd_add_bytes(&t->writes, "key", key);
	etcd_add_bytes(&t->writes, "value", value);
	if (lease != 0)
		etcd_add_int(&t->writes, "lease", lease);
	buffer_add_str(&t->writes, "}}");
}

void etcd_txn_delete(struct etcd_txn *t, struct bytes key)
{
	t->write_count++;
	json_sep(&t->writes);
	buffer_add_str(&t->writes, "{\"requestDeleteRange\":{");
	etcd_add_bytes(&t->writes, "key", key);
	buffer_add_str(&t->writes, "}}");
}

/* 0: it has none. */
static int64_t take_header(struct etcd *e, const json_t *answer)
{
	const json_t *header = json_object_get(answer, "header");
	const char *cluster = json_string_value(json_object_get(header, "cluster_id"));

	e->history.cluster = cluster == NULL ? 0 : strtoull(cluster, NULL, 10);
	e->history.term = (uint64_t)etcd_int(header, "raft_term");
	return etcd_int(header, "revision");
}

struct etcd_history etcd_history(const struct etcd *e)
{
	return e->history;
}

/* Give FN what KVS, an array of an answer, holds. False: it is not as etcd writes it. */
static bool give_pairs(const json_t *kvs, etcd_pair_fn *fn, void *arg)
{
	struct buffer key = { 0 }, value = { 0 };
	bool ok = true;
	const json_t *kv;
	size_t i;

	json_array_foreach (kvs, i, kv) {
		buffer_clear(&key);
		buffer_clear(&value);
		ok = etcd_bytes(kv, "key", &key) && etcd_bytes(kv, "value", &value);
		if (!ok)
			break;
		fn(arg, buffer_bytes(&key), buffer_bytes(&value));
	}
	buffer_fini(&key);
	buffer_fini(&value);
	return ok;
}

static enum etcd_result nonsense(struct etcd *e, struct fault *why)
{
	(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: an answer that is not as documented", etcd_endpoint(e));
	return ETCD_UNKNOWN;
}

enum etcd_result etcd_take_txn(struct etcd *e, const json_t *answer, int64_t *revision_r, etcd_pair_fn *fn, void *arg,
                               struct fault *why)
{
	const json_t *responses = json_object_get(answer, "responses"), *r;
	enum etcd_result result = ETCD_DIFFERS;
	size_t i;

	*revision_r = take_header(e, answer);
	if (*revision_r <= 0)
		return nonsense(e, why);
	if (json_is_true(json_object_get(answer, "succeeded")))
		return ETCD_OK;
	json_array_foreach (responses, i, r) {
		const json_t *range = json_object_get(r, "response_range");

		if (range == NULL)
			range = json_object_get(r, "responseRange");
		if (!give_pairs(json_object_get(range, "kvs"), fn, arg))
			result = nonsense(e, why);
	}
	return result;
}

enum etcd_result etcd_txn_do(struct etcd *e, const struct etcd_txn *t, int64_t *revision_r, etcd_pair_fn *fn, void *arg,
                             struct fault *why)
{
	struct buffer body = { 0 };
	json_t *answer;
	enum etcd_result result;

	buffer_add_str(&body, "{\"compare\":[");
	buffer_add(&body, buffer_bytes(&t->compares));
	buffer_add_str(&body, "],\"success\":[");
	buffer_add(&body, buffer_bytes(&t->writes));
	buffer_add_str(&body, "],\"failure\":[");
	buffer_add(&body, buffer_bytes(&t->reads));
	buffer_add_str(&body, "]}");
	result = etcd_call(e, "/v3/kv/txn", buffer_bytes(&body), t->write_count > 0, &answer, why);
	buffer_fini(&body);
	if (result != ETCD_OK)
		return result;
	result = etcd_take_txn(e, answer, revision_r, fn, arg, why);
	json_decref(answer);
	return result;
}

enum etcd_result etcd_take_range(struct etcd *e, const json_t *answer, int64_t *revision, etcd_pair_fn *fn, void *arg,
                                 bool *more_r, struct fault *why)
{
	int64_t revision_now = take_header(e, answer);

	if (*revision == 0)
		*revision = revision_now;
	*more_r = json_is_true(json_object_get(answer, "more"));
	if (*revision <= 0 || !give_pairs(json_object_get(answer, "kvs"), fn, arg))
		return nonsense(e, why);
	return ETCD_OK;
}

static enum etcd_result call_range(struct etcd *e, struct bytes from, struct bytes to, size_t limit, int64_t revision,
                                   json_t **answer_r, struct fault *why)
{
	struct buffer body = { 0 };
	enum etcd_result result;

	buffer_add_u8(&body, '{');
	etcd_add_bytes(&body, "key", from);
	etcd_add_bytes(&body, "rangeEnd", to);
	if (limit > 0)
		etcd_add_int(&body, "limit", (int64_t)limit);
	if (revision > 0)
		etcd_add_int(&body, "revision", revision);
	buffer_add_u8(&body, '}');
	result = etcd_call(e, "/v3/kv/range", buffer_bytes(&body), false, answer_r, why);
	buffer_fini(&body);
	return result;
}

enum etcd_result etcd_range(struct etcd *e, struct bytes from, struct bytes to, size_t limit, int64_t *revision,
                            etcd_pair_fn *fn, void *arg, bool *more_r, struct fault *why)
{
	json_t *answer;
	enum etcd_result result = call_range(e, from, to, limit, *revision, &answer, why);

	if (result != ETCD_OK)
		return result;
	result = etcd_take_range(e, answer, revision, fn, arg, more_r, why);
	json_decref(answer);
	return result;
}

static void keep_value(void *to, struct bytes key, struct bytes value)
{
	(void)key;
	if (to != NULL)
		buffer_add(to, value);
}

enum etcd_result etcd_get(struct etcd *e, struct bytes key, int64_t *revision, struct buffer *value, int64_t *written_r,
                          struct fault *why)
{
	json_t *answer;
	enum etcd_result result = call_range(e, key, BYTES_NONE, 0, *revision, &answer, why);
	bool more;

	*written_r = 0;
	if (result != ETCD_OK)
		return result;
	result = etcd_take_range(e, answer, revision, keep_value, value, &more, why);
	*written_r = etcd_int(json_array_get(json_object_get(answer, "kvs"), 0), "mod_revision");
	json_decref(answer);
	return result;
}
