/* job_record.c - the bytes of jobs, both ways, and the names that they concern. */
#include "job_record.h"

#include "cursor.h"
#include "location.h"
#include "names.h"
#include "option_words.h"
#include "words.h"

void job_encode(struct buffer *to, const struct job *job)
{
	buffer_add_bytes32(to, job->id);
	buffer_add_bytes32(to, job->from);
	buffer_add_bytes32(to, job->to);
	buffer_add_bytes32(to, job->options);
	buffer_add_bytes32(to, job->missing);
	if (!job_is_move(job))
		return;
	buffer_add_bytes32(to, job->move.source);
	buffer_add_bytes32(to, job->move.target);
	buffer_add_u8(to, job->move.is_moved ? 1 : 0);
	buffer_add_bytes32(to, job->move.location);
	buffer_add_u64le(to, job->move.attempt);
	buffer_add_u64le(to, job->move.copied);
	buffer_add_u64le(to, job->move.total);
	buffer_add_bytes32(to, job->move.note);
}

static bool decode_move(struct cursor *c, struct job_move *m)
{
	uint8_t moved;
	bool ok = cursor_bytes32(c, UINT32_MAX, &m->source) && cursor_bytes32(c, UINT32_MAX, &m->target) &&
	          m->target.n > 0 && cursor_u8(c, &moved) && cursor_bytes32(c, UINT32_MAX, &m->location) &&
	          cursor_u64le(c, &m->attempt) && cursor_u64le(c, &m->copied) && cursor_u64le(c, &m->total) &&
	          cursor_bytes32(c, UINT32_MAX, &m->note);

	m->is_moved = ok && moved == 1;
	return ok;
}

bool job_decode(struct bytes value, struct job *job_r)
{
	struct cursor c = cursor_of(value);

	job_r->move = (struct job_move){ .attempt = 0 };
	return cursor_bytes32(&c, UINT32_MAX, &job_r->id) && job_r->id.n > 0 &&
	       cursor_bytes32(&c, UINT32_MAX, &job_r->from) && job_r->from.n > 0 &&
	       cursor_bytes32(&c, UINT32_MAX, &job_r->to) && cursor_bytes32(&c, UINT32_MAX, &job_r->options) &&
	       cursor_bytes32(&c, UINT32_MAX, &job_r->missing) && (cursor_at_end(&c) || decode_move(&c, &job_r->move));
}

struct job job_copy(struct arena *a, const struct job *job)
{
	struct job copy = *job;

	copy.id = arena_copy(a, job->id);
	copy.from = arena_copy(a, job->from);
	copy.to = arena_copy(a, job->to);
	copy.options = arena_copy(a, job->options);
	copy.missing = arena_copy(a, job->missing);
	copy.move.source = arena_copy(a, job->move.source);
	copy.move.target = arena_copy(a, job->move.target);
	copy.move.location = arena_copy(a, job->move.location);
	copy.move.note = arena_copy(a, job->move.note);
	return copy;
}

bool job_is_move(const struct job *job)
{
	return job->move.target.n > 0;
}

static bool has_same_option(const struct job *a, const struct job *b, const char *name)
{
	return bytes_equal(option_words_find(a->options, name), option_words_find(b->options, name));
}

bool job_is_same(const struct job *a, const struct job *b)
{
	return bytes_equal(a->from, b->from) && bytes_equal(a->to, b->to) &&
	       bytes_equal(a->move.source, b->move.source) && bytes_equal(a->move.target, b->move.target) &&
	       has_same_option(a, b, "partition") && has_same_option(a, b, "purge");
}

bool job_awaits_target(const struct job *job, struct bytes server)
{
	return bytes_equal(server, job->move.source) && !bytes_equal(server, job->move.target) &&
	       bytes_has_word(job->missing, job->move.target);
}

bool job_is_foreign(const struct job *job)
{
	return job_is_move(job) && option_words_find(job->options, "foreign").n > 0;
}

bool job_leaves(const struct job *job, struct bytes location)
{
	const struct location at = location_of(location);

	return location_same_server(at.server, job->move.source) &&
	       (!bytes_equal(job->move.source, job->move.target) ||
	        !bytes_equal(at.partition, option_words_find(job->options, "partition")));
}

bool job_concerns(const struct job *job, struct bytes name)
{
	return names_is_in_tree(name, job->from);
}

struct bytes job_root_of(struct bytes name)
{
	size_t domain = bytes_find(name, '!');
	size_t start = domain < name.n ? domain + 1 : 0, end;

	if (!bytes_starts(bytes_from(name, start), BYTES_LIT("user.")))
		return BYTES_NONE;
	start += 5;
	end = start + bytes_find(bytes_from(name, start), '.');
	return end == start ? BYTES_NONE : bytes_sub(name, 0, end);
}

struct bytes job_scope_of(struct bytes name)
{
	struct bytes root = job_root_of(name);
	size_t domain = bytes_find(name, '!');
	size_t start = domain < name.n ? domain + 1 : 0;

	return root.n > 0 ? root : bytes_sub(name, 0, start + bytes_find(bytes_from(name, start), '.'));
}

bool job_is_inbox(struct bytes scope)
{
	return scope.n > 0 && job_root_of(scope).n == scope.n;
}

size_t job_scopes(const struct job *job, struct bytes scopes_r[2])
{
	scopes_r[0] = job_scope_of(job->from);
	scopes_r[1] = job->to;
	return job_is_move(job) || job->to.n == 0 ? 1 : 2;
}

void job_words_without(struct buffer *to, struct bytes words, struct bytes word)
{
	size_t start = to->n;
	struct bytes first;

	while (words_next(&words, &first)) {
		if (bytes_equal(first, word))
			continue;
		if (to->n > start)
			buffer_add_u8(to, ' ');
		buffer_add(to, first);
	}
}

void job_write_refusal(struct buffer *to, const struct job *job)
{
	buffer_add(to, job->from);
	buffer_add_str(to, job_is_move(job) ? " is being moved to "
	                   : job->to.n > 0  ? " is being renamed to "
	                                    : " is being deleted");
	buffer_add(to, job_is_move(job) ? job->move.target : job->to);
	buffer_add_str(to, "; not done yet: ");
	buffer_add(to, job->missing);
}
