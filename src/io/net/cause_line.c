/* cause_line.c - writes and parses the lines "* XROOST-CAUSE name scope" and "* XROOST-WAIT name scope". */
#include "cause_line.h"

#include "log.h"
#include "released_texts.h"

#define CAUSE_LINE_PREFIX "* XROOST-"

static const char *const cause_line_words[] = { [CAUSE_LINE_ERROR] = "CAUSE", [CAUSE_LINE_WAIT] = "WAIT" };

void cause_line_send(struct conn *c, enum cause_line_type type, enum cause cause)
{
	log_event(LOG_DEBUG, "net.cause.reported", LOG_U64("conn", conn_id(c)), LOG_STR("cause", cause_name(cause)),
	          LOG_STR("line", cause_line_words[type]));
	conn_writef(c, CAUSE_LINE_PREFIX "%s %s %s\r\n", cause_line_words[type], cause_name(cause),
	            cause_scope_name(cause_scope(cause)));
}

/* Removes the line's first two words from *REST. */
static enum cause_line_type read_cause_line_type(struct bytes *rest)
{
	const struct bytes prefix = BYTES_LIT(CAUSE_LINE_PREFIX);
	struct bytes word;

	if (!bytes_starts(*rest, prefix))
		return CAUSE_LINE_NONE;
	*rest = bytes_trim(bytes_from(*rest, prefix.n));
	word = bytes_cut(rest, ' ');
	if (bytes_equal_str(word, cause_line_words[CAUSE_LINE_ERROR]))
		return CAUSE_LINE_ERROR;
	return bytes_equal_str(word, cause_line_words[CAUSE_LINE_WAIT]) ? CAUSE_LINE_WAIT : CAUSE_LINE_NONE;
}

/* A later release may add words to the line. */
bool cause_line_read(struct cause_report *r, struct bytes line)
{
	const enum cause_line_type type = read_cause_line_type(&line);

	/* A timer sends IMAP's progress reports during a wait. */
	if (r->type == CAUSE_LINE_WAIT && bytes_starts(line, BYTES_LIT("* OK [INPROGRESS ")))
		return false;
	if (type == CAUSE_LINE_NONE) {
		if (r->type == CAUSE_LINE_ERROR && r->is_latest)
			r->is_latest = false;
		else
			*r = (struct cause_report){ 0 };
		return false;
	}
	*r = (struct cause_report){ .type = type, .scope = CAUSE_OF_MASTER, .is_latest = true };
	if (cause_from_name(bytes_cut(&line, ' '), &r->cause))
		r->scope = cause_scope(r->cause);
	else
		(void)cause_scope_from_name(bytes_cut(&line, ' '), &r->scope);
	return true;
}

enum cause cause_of_error(const struct cause_report *r, struct bytes text)
{
	return r->type == CAUSE_LINE_ERROR ? r->cause : released_cause_of(text);
}

enum cause_scope cause_scope_of_error(const struct cause_report *r, struct bytes text)
{
	return r->type == CAUSE_LINE_ERROR ? r->scope : cause_scope(released_cause_of(text));
}

bool cause_excuses_wait(const struct cause_report *r)
{
	return r->type == CAUSE_LINE_WAIT && r->scope != CAUSE_OF_MASTER;
}
