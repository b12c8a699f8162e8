/* csync_read.c - a state machine that looks at each byte once. A step returns CSYNC_MORE if it has nothing to tell. */
#include "csync_read.h"

#define HEAD_MAX 512

enum {
	BETWEEN,
	IN_FOLD,
	IN_ATOM,
	IN_QUOTED,
	IN_ESCAPE,
	IN_LITERAL_HEAD,
	IN_LITERAL,
	IN_FILE_HEAD,
	IN_FILE,
	IN_TEXT,
	AFTER_LINE
};

static enum csync_event give_up(struct csync_reader *r, const char *problem)
{
	r->problem = problem;
	return CSYNC_BAD;
}

static enum csync_event go_to(struct csync_reader *r, int state)
{
	r->state = state;
	return CSYNC_MORE;
}

static struct arena *arena_for(struct csync_reader *r, size_t n)
{
	*(r->is_in_records ? &r->record_bytes : &r->line_bytes) += n;
	return r->is_in_records ? &r->record_arena : &r->line_arena;
}

static bool wants_key(const struct csync_reader *r)
{
	return r->levels[r->depth].list->kind == CSYNC_MAP && !r->levels[r->depth].has_key;
}

static bool is_between_records(const struct csync_reader *r)
{
	return r->is_in_records && r->depth == 2;
}

static bool is_between_files(const struct csync_reader *r)
{
	return r->is_dump && r->depth == 1;
}

static struct csync_value *add_value(struct csync_reader *r, enum csync_kind kind)
{
	struct csync_level *level = &r->levels[r->depth];
	struct csync_value *v = arena_alloc(arena_for(r, sizeof(*v)), sizeof(*v));

	*v = (struct csync_value){ .kind = kind, .key = level->key };
	level->has_key = false;
	if (is_between_files(r)) {
		v->key = arena_copy(arena_for(r, v->key.n), v->key);
		level->list->kind = CSYNC_MAP;
	}
	if (!is_between_records(r)) {
		*(level->last != NULL ? &level->last->next : &level->list->first) = v;
		level->last = v;
		level->list->count++;
	}
	return v;
}

/* The names of a dump's files take no room in the line. */
static struct arena *arena_for_token(struct csync_reader *r)
{
	if (!is_between_files(r) || !wants_key(r))
		return arena_for(r, r->token.n);
	arena_fini(&r->record_arena);
	return &r->record_arena;
}

static bool is_line_too_long(const struct csync_reader *r)
{
	return r->line_bytes + r->record_bytes + r->token.n > r->max_bytes;
}

static enum csync_event end_token(struct csync_reader *r, enum csync_kind kind)
{
	if (is_line_too_long(r))
		return give_up(r, "the line is too long");
	const struct bytes text = arena_copy(arena_for_token(r), buffer_bytes(&r->token));

	if (is_between_records(r))
		return give_up(r, "a record is not a map");
	if (wants_key(r)) {
		r->levels[r->depth].key = text;
		r->levels[r->depth].has_key = true;
	} else {
		add_value(r, kind)->text = text;
	}
	buffer_clear(&r->token);
	return go_to(r, BETWEEN);
}

static enum csync_event open_level(struct csync_reader *r, enum csync_kind kind)
{
	if (wants_key(r))
		return give_up(r, "a list stands in the place of a key");
	if (r->depth + 1 == CSYNC_DEPTH_MAX)
		return give_up(r, "lists are nested too deeply");
	struct csync_value *v = add_value(r, kind);

	r->levels[++r->depth] = (struct csync_level){ .list = v };
	if (r->depth == 1)
		r->is_dump = !r->reads_answers && r->line.count == 4 &&
		             bytes_equal_nocase_str(r->line.first->next->text, "UNDUMP");
	if (!r->is_dump && r->depth == 2 && kind == CSYNC_LIST && bytes_equal_nocase_str(v->key, "RECORD"))
		r->is_in_records = true;
	return go_to(r, BETWEEN);
}

static enum csync_event close_level(struct csync_reader *r)
{
	if (r->depth == 0)
		return give_up(r, "a parenthesis closes nothing");
	if (r->levels[r->depth].has_key)
		return give_up(r, "a key has no value");
	if (--r->depth < 2)
		r->is_in_records = false;
	if (!is_between_records(r))
		return CSYNC_MORE;
	r->record = r->levels[3].list;
	return CSYNC_RECORD;
}

/* Cyrus 2.4 starts each map of a list on a new, indented line. The break follows a '(' or a space. */
static enum csync_event step_fold(struct csync_reader *r, bool is_fold, int next)
{
	return is_fold ? go_to(r, next) : give_up(r, "the line ends inside a list");
}

static enum csync_event step_between(struct csync_reader *r, uint8_t c)
{
	const bool may_fold = r->may_fold;

	r->may_fold = c == '(' || c == ' ' || (c == '\r' && may_fold);
	switch (c) {
	case ' ':
	case '\r':
		return CSYNC_MORE;
	case '\n':
		if (r->depth > 0)
			return step_fold(r, may_fold && r->levels[r->depth].list->kind == CSYNC_LIST, IN_FOLD);
		r->state = AFTER_LINE;
		return CSYNC_LINE;
	case '(':
		return open_level(r, CSYNC_LIST);
	case ')':
		return close_level(r);
	case '"':
		return go_to(r, IN_QUOTED);
	case '{':
		return go_to(r, IN_LITERAL_HEAD);
	default:
		buffer_add_u8(&r->token, c);
		return go_to(r, IN_ATOM);
	}
}

static bool ends_atom(uint8_t c)
{
	return c == ' ' || c == '(' || c == ')' || c == '\r' || c == '\n';
}

static enum csync_event step_atom(struct csync_reader *r, struct cursor *in)
{
	const uint8_t *start = in->p;

	if (r->token.n == 1 && r->token.p[0] == '%' && (cursor_take(in, '(') || cursor_take(in, '{'))) {
		buffer_clear(&r->token);
		return *start == '(' ? open_level(r, CSYNC_MAP) : go_to(r, IN_FILE_HEAD);
	}
	while (in->p < in->end && !ends_atom(*in->p))
		in->p++;
	buffer_add(&r->token, bytes_make(start, (size_t)(in->p - start)));
	if (cursor_at_end(in))
		return CSYNC_MORE;
	const struct bytes atom = buffer_bytes(&r->token);
	const bool is_status = r->reads_answers && r->depth == 0 && r->line.count < 2 &&
	                       bytes_has_word(BYTES_LIT("OK NO BAD BYE"), atom);
	const enum csync_event event = end_token(r, bytes_equal(atom, BYTES_LIT("NIL")) ? CSYNC_NIL : CSYNC_TEXT);

	return is_status && cursor_take(in, ' ') ? go_to(r, IN_TEXT) : event;
}

static enum csync_event step_quoted(struct csync_reader *r, uint8_t c)
{
	if (c == '\n')
		return give_up(r, "the line ends inside a quoted string");
	if (r->state == IN_QUOTED && c == '"')
		return end_token(r, CSYNC_TEXT);
	if (r->state == IN_QUOTED && c == '\\')
		return go_to(r, IN_ESCAPE);
	buffer_add_u8(&r->token, c);
	return go_to(r, IN_QUOTED);
}

static enum csync_event begin_dumped_file(struct csync_reader *r, struct bytes head)
{
	if (!bytes_ends(head, BYTES_LIT("+")) ||
	    !bytes_to_u64(bytes_sub(head, 0, head.n - 1), INT64_MAX, &r->file_size))
		return give_up(r, "a file of a dump needs {size+}");
	r->file_guid = r->levels[1].key;
	r->levels[1].has_key = false;
	r->left = r->file_size;
	r->state = IN_FILE;
	return CSYNC_FILE_BEGIN;
}

static enum csync_event begin_literal(struct csync_reader *r, struct bytes head)
{
	const bool has_plus = bytes_ends(head, BYTES_LIT("+"));

	if (!bytes_to_u64(bytes_sub(head, 0, head.n - has_plus), r->max_bytes, &r->left))
		return give_up(r, "the size of a literal is too large or no number");
	buffer_clear(&r->token);
	r->state = IN_LITERAL;
	return has_plus || r->reads_answers ? CSYNC_MORE : CSYNC_GO_AHEAD;
}

/* HEAD is "partition guid size". */
static enum csync_event begin_file(struct csync_reader *r, struct bytes head)
{
	const struct bytes names = bytes_sub(head, 0, bytes_rfind(head, ' '));

	r->file_guid = bytes_from(names, bytes_rfind(names, ' ') + 1);
	if (wants_key(r) || r->file_guid.n == 0 ||
	    !bytes_to_u64(bytes_from(head, names.n + 1), INT64_MAX, &r->file_size))
		return give_up(r, "a file needs a partition, a GUID and a size");
	r->levels[r->depth].has_key = false;
	r->left = r->file_size;
	r->state = IN_FILE;
	return CSYNC_FILE_BEGIN;
}

static enum csync_event step_head(struct csync_reader *r, uint8_t c)
{
	if (c != '\n' && r->token.n < HEAD_MAX) {
		buffer_add_u8(&r->token, c);
		return CSYNC_MORE;
	}
	struct bytes head = bytes_trim(buffer_bytes(&r->token));

	if (c != '\n' || !bytes_ends(head, BYTES_LIT("}")))
		return give_up(r, "a brace is not closed at the end of its line");
	head.n--;
	if (is_between_files(r) && r->levels[1].has_key)
		return begin_dumped_file(r, head);
	return r->state == IN_FILE_HEAD ? begin_file(r, head) : begin_literal(r, head);
}

static enum csync_event step_counted(struct csync_reader *r, struct cursor *in)
{
	if (r->left == 0 && r->state == IN_LITERAL)
		return end_token(r, CSYNC_TEXT);
	if (r->left == 0) {
		buffer_clear(&r->token);
		r->state = BETWEEN;
		return CSYNC_FILE_END;
	}
	r->data = bytes_sub(cursor_rest(in), 0, r->left);
	in->p += r->data.n;
	r->left -= r->data.n;
	if (r->state == IN_FILE)
		return CSYNC_FILE_DATA;
	buffer_add(&r->token, r->data);
	return CSYNC_MORE;
}

static enum csync_event step(struct csync_reader *r, struct cursor *in)
{
	switch (r->state) {
	case BETWEEN:
		return step_between(r, *in->p++);
	case IN_FOLD:
		return step_fold(r, *in->p++ == ' ', BETWEEN);
	case IN_ATOM:
		return step_atom(r, in);
	case IN_QUOTED:
	case IN_ESCAPE:
		return step_quoted(r, *in->p++);
	case IN_LITERAL_HEAD:
	case IN_FILE_HEAD:
		return step_head(r, *in->p++);
	case IN_TEXT:
		if (*in->p == '\r' || *in->p == '\n')
			return end_token(r, CSYNC_TEXT);
		buffer_add_u8(&r->token, *in->p++);
		return CSYNC_MORE;
	default:
		return step_counted(r, in);
	}
}

enum csync_event csync_read(struct csync_reader *r, struct cursor *in)
{
	enum csync_event event = CSYNC_MORE;

	if (r->problem != NULL)
		return CSYNC_BAD;
	if (r->state == AFTER_LINE)
		csync_reader_fini(r);
	if (r->record != NULL) {
		arena_fini(&r->record_arena);
		r->record = NULL;
		r->record_bytes = 0;
	}
	r->line.kind = CSYNC_LIST;
	r->levels[0].list = &r->line;
	while (event == CSYNC_MORE && !cursor_at_end(in)) {
		const uint8_t *start = in->p;

		event = step(r, in);
		r->offset += (uint64_t)(in->p - start);
		if (is_line_too_long(r))
			return give_up(r, "the line is too long");
	}
	return event;
}

void csync_reader_fini(struct csync_reader *r)
{
	arena_fini(&r->line_arena);
	arena_fini(&r->record_arena);
	buffer_fini(&r->token);
	*r = (struct csync_reader){ .max_bytes = r->max_bytes, .reads_answers = r->reads_answers };
}
