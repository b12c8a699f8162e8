/* archive_verify.c - compares objects with their descriptions, and words the findings. */
#include "archive_verify.h"

static enum archive_verdict report_broken(struct archive *a, const char *name, const char *finding, struct fault *why)
{
	(void)fault_set(why, FAULT_OPERATOR, "%s: the object %s %s", object_store_url(a->objects), name, finding);
	return ARCHIVE_BROKEN;
}

static enum archive_verdict judge_beginning(struct archive *a, const struct archive_object *o,
                                            const struct object_request *get, struct seal_key *key_r, struct fault *why)
{
	if (get->result == OBJECT_FAILED) {
		*why = get->why;
		return ARCHIVE_UNREACHABLE;
	}
	if (!archive_object_key(a->keys, o, key_r, why)) {
		(void)fault_context(why, "the object %s", get->name);
		return ARCHIVE_NO_KEY;
	}
	if (get->result == OBJECT_MISSING)
		return report_broken(a, get->name, "is missing", why);
	if (get->size != o->size ||
	    !archive_header_matches(key_r, o, bytes_sub(buffer_bytes(get->to), 0, ARCHIVE_HEADER_SIZE)))
		return report_broken(a, get->name, "was changed", why);
	return ARCHIVE_INTACT;
}

enum archive_verdict archive_judge_header(struct archive *a, const struct archive_object *o,
                                          const struct object_request *get, struct fault *why)
{
	struct seal_key key;

	return judge_beginning(a, o, get, &key, why);
}

enum archive_verdict archive_verify(struct archive *a, const struct archive_object *o,
                                    const struct archived_body *bodies, size_t count, struct fault *why)
{
	const struct archive_name name = archive_object_name(o->id);
	struct buffer stored = { 0 }, message = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = name.text, .to = &stored };
	struct archive_decoder decoder = { 0 };
	enum archive_verdict verdict;

	(void)object_store_send(a->objects, &get);
	decoder.stored = buffer_bytes(&stored);
	verdict = judge_beginning(a, o, &get, &decoder.key, why);
	if (verdict == ARCHIVE_INTACT && entry_hash(decoder.stored) != o->hash)
		verdict = report_broken(a, name.text, "was changed", why);
	for (size_t i = 0; verdict == ARCHIVE_INTACT && i < count; i++) {
		if (!archive_decode(&decoder, &bodies[i], &message))
			verdict = report_broken(a, name.text, "lacks a message that the index expects in it", why);
	}
	archive_decoder_fini(&decoder);
	buffer_fini(&stored);
	buffer_fini(&message);
	return verdict;
}

/* The offset at which B's last block ends; 0: its place is invalid. */
static uint64_t end_of_body(const struct archived_body *b)
{
	struct archive_place place;
	struct cursor blocks;

	if (!archive_place_read(b->place, b->size, &place))
		return 0;
	blocks = cursor_of(place.blocks);
	for (uint64_t stored; cursor_varint(&blocks, &stored);)
		place.offset += stored;
	return place.offset;
}

bool archive_has_bodies(struct archive *a, const struct archive_object *o, const struct archived_body *bodies,
                        size_t count)
{
	const struct archive_name name = archive_object_name(o->id);
	const uint64_t end = count > 0 ? end_of_body(&bodies[count - 1]) : 0;
	struct buffer stored = { 0 }, message = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = name.text, .to = &stored };
	struct archive_decoder decoder = { 0 };
	struct archive_place first;
	bool ok;

	if (end == 0 || end > o->size || !archive_place_read(bodies[0].place, bodies[0].size, &first) ||
	    first.offset >= end)
		return false;
	get.offset = decoder.start = first.offset;
	get.length = end - first.offset;
	ok = archive_object_key(a->keys, o, &decoder.key, &get.why) && object_store_send(a->objects, &get) == OBJECT_OK;
	decoder.stored = buffer_bytes(&stored);
	for (size_t i = 0; ok && i < count; i++)
		ok = archive_decode(&decoder, &bodies[i], &message);
	archive_decoder_fini(&decoder);
	buffer_fini(&stored);
	buffer_fini(&message);
	return ok;
}

struct object_request archive_object_put(const struct archive *a, const struct archive_name *name, struct bytes content)
{
	return (struct object_request){ .method = OBJECT_PUT,
		                        .name = name->text,
		                        .content = content,
		                        .storage_class = config_string(a->config, "archive_storage_class") };
}
