/* registry_batch.c - lines of records. */
#include "registry_batch.h"

#include "chars.h"
#include "registry_txn.h"

void registry_batch_add(struct buffer *batch, const struct registry_line *line)
{
	buffer_add(batch, line->key);
	buffer_add_u8(batch, '\t');
	buffer_add_u64(batch, line->version);
	buffer_add_u8(batch, '\t');
	buffer_add(batch, line->value);
	buffer_add_u8(batch, '\n');
}

bool registry_batch_next(struct bytes *batch, struct registry_line *line_r)
{
	const size_t end = bytes_find(*batch, '\n');
	const struct bytes line = bytes_sub(*batch, 0, end);
	const struct bytes rest = bytes_from(line, bytes_find(line, '\t') + 1);
	const size_t digits = bytes_find(rest, '\t');

	if (end == batch->n || digits == rest.n ||
	    !bytes_to_u64(bytes_sub(rest, 0, digits), INT64_MAX, &line_r->version))
		return false;
	line_r->key = bytes_sub(line, 0, bytes_find(line, '\t'));
	line_r->value = bytes_from(rest, digits + 1);
	*batch = bytes_from(*batch, end + 1);
	return true;
}

bool registry_key_is_valid(struct bytes key)
{
	return !chars_have_control(key) && key.n > 0 && key.n <= REGISTRY_MAX_KEY;
}

static bool is_object(struct bytes text)
{
	json_t *value = json_loadb((const char *)text.p, text.n, 0, NULL);
	const bool ok = json_is_object(value);

	json_decref(value);
	return ok;
}

static bool check_line(const struct registry_line *line, bool is_request, struct fault *why)
{
	if (!registry_key_is_valid(line->key))
		return fault_set(why, FAULT_CLIENT,
		                 "the key of a record must have 1 to %d bytes and no control characters",
		                 REGISTRY_MAX_KEY);
	if (line->value.n > REGISTRY_MAX_VALUE)
		return fault_set(why, FAULT_LIMIT, "the record %.*s would be larger than %u KiB", BYTES_FMT(line->key),
		                 REGISTRY_MAX_VALUE >> 10);
	if (!is_request && line->version == 0)
		return fault_set(why, FAULT_CLIENT, "the record %.*s has no version", BYTES_FMT(line->key));
	if (line->value.n == 0 || (is_request && bytes_equal_str(line->value, REGISTRY_UNCHANGED)))
		return true;
	return is_object(line->value) ||
	       fault_set(why, FAULT_CLIENT, "the record %.*s is not a JSON object in UTF-8", BYTES_FMT(line->key));
}

bool registry_batch_check(struct bytes batch, bool is_request, struct fault *why)
{
	struct registry_line line;
	size_t count = 0;

	if (is_request && batch.n > REGISTRY_MAX_BATCH)
		return fault_set(why, FAULT_LIMIT, "one update can write at most %u KiB", REGISTRY_MAX_BATCH >> 10);
	while (registry_batch_next(&batch, &line)) {
		if (!check_line(&line, is_request, why))
			return false;
		if (is_request && ++count > REGISTRY_MAX_KEYS)
			return fault_set(why, FAULT_LIMIT, "one update can involve at most %d records",
			                 REGISTRY_MAX_KEYS);
	}
	return batch.n == 0 || fault_set(why, FAULT_CLIENT, "a line of records is malformed");
}

void registry_result_add(struct buffer *results, const struct fault *why)
{
	if (why == NULL)
		buffer_add_str(results, "OK\n");
	else
		buffer_addf(results, "%s %s\n", why->kind == FAULT_TAKEN ? "CHANGED" : "FAILED", why->what);
}

bool registry_result_next(struct bytes *results, struct fault *why)
{
	const struct bytes line = bytes_cut(results, '\n');

	return bytes_equal_str(line, "OK") ||
	       fault_set(why, bytes_starts(line, BYTES_LIT("CHANGED ")) ? FAULT_TAKEN : FAULT_TRANSIENT, "%.*s",
	                 BYTES_FMT(bytes_from(line, bytes_find(line, ' ') + 1)));
}
