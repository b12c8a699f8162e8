/* pop3_answer.c - a first line, then text up to a lone dot, less what was passed on before. */
#include "pop3_answer.h"

#include "pop3_reply.h"

static const struct bytes ending = { (const uint8_t *)"\r\n.\r\n", 5 };

void pop3_answer_begin(struct pop3_answer *a, const struct pop3_command *cmd)
{
	bool is_message = cmd->verb == POP3_RETR || cmd->verb == POP3_TOP;
	bool is_list = cmd->verb == POP3_LIST || cmd->verb == POP3_UIDL;

	*a = (struct pop3_answer){ .is_message = is_message,
		                   .is_long = is_message || cmd->verb == POP3_CAPA || (is_list && cmd->number == 0) };
}

void pop3_answer_again(struct pop3_answer *a)
{
	a->is_in_text = false;
	a->seen = a->at_end = 0;
}

/* Length of the line that IN begins with, its end included; 0: it is not complete. */
static size_t line_length(struct bytes in)
{
	size_t n = bytes_find(in, '\n');

	return n < in.n ? n + 1 : 0;
}

static enum pop3_answer_result read_first(struct pop3_answer *a, struct bytes in, struct bytes *pass_r, size_t *used_r)
{
	struct pop3_reply r;
	size_t n = line_length(in);

	if (n == 0)
		return POP3_ANSWER_MORE;
	if (!pop3_reply_parse(bytes_trim(bytes_sub(in, 0, n)), &r) || r.status == POP3_CHALLENGE ||
	    (a->has_begun && r.status != POP3_OK))
		return POP3_ANSWER_WRONG;
	if (!a->has_begun)
		*pass_r = bytes_sub(in, 0, n);
	a->has_begun = a->is_in_text = true;
	a->is_ok = r.status == POP3_OK;
	a->at_end = 2; /* an empty text is a lone dot */
	*used_r = n;
	return a->is_ok && a->is_long ? POP3_ANSWER_MORE : POP3_ANSWER_OVER;
}

/* Bytes of IN that belong to the message; at_end says whether its end is among them. */
static size_t find_end(struct pop3_answer *a, struct bytes in)
{
	size_t i = 0;

	while (i < in.n && a->at_end < ending.n) {
		if (a->at_end == 0)
			i += bytes_find(bytes_from(in, i), '\r');
		if (i == in.n)
			break;
		if (in.p[i] == ending.p[a->at_end])
			a->at_end++;
		else
			a->at_end = in.p[i] == '\r';
		i++;
	}
	return i;
}

static enum pop3_answer_result read_message(struct pop3_answer *a, struct bytes in, struct bytes *pass_r,
                                            size_t *used_r)
{
	size_t n = find_end(a, in);
	uint64_t known = a->passed - a->seen;

	*used_r = n;
	a->seen += n;
	if (n > known) {
		*pass_r = bytes_sub(in, (size_t)known, n - (size_t)known);
		a->passed = a->seen;
	}
	if (a->at_end < ending.n)
		return POP3_ANSWER_MORE;
	return a->passed == a->seen ? POP3_ANSWER_OVER : POP3_ANSWER_WRONG;
}

/* All lines that are complete. */
static enum pop3_answer_result read_lines(struct pop3_answer *a, struct bytes in, struct bytes *pass_r, size_t *used_r)
{
	size_t begin = 0, n;
	bool is_over = false;

	while (!is_over && (n = line_length(bytes_from(in, *used_r))) > 0) {
		is_over = bytes_equal_str(bytes_trim(bytes_sub(in, *used_r, n)), ".");
		*used_r += n;
		/* The lone dot is for a client that has all lines, or more than there are now. */
		if (++a->seen <= a->passed && !is_over)
			begin = *used_r;
	}
	*pass_r = bytes_sub(in, begin, *used_r - begin);
	if (a->seen > a->passed)
		a->passed = a->seen;
	return is_over ? POP3_ANSWER_OVER : POP3_ANSWER_MORE;
}

enum pop3_answer_result pop3_answer_read(struct pop3_answer *a, struct bytes in, struct bytes *pass_r, size_t *used_r)
{
	enum pop3_answer_result result;

	*pass_r = BYTES_NONE;
	*used_r = 0;
	if (!a->is_in_text)
		result = read_first(a, in, pass_r, used_r);
	else if (a->is_message)
		result = read_message(a, in, pass_r, used_r);
	else
		result = read_lines(a, in, pass_r, used_r);
	if (result == POP3_ANSWER_MORE && *used_r == 0 && in.n > POP3_ANSWER_LINE_MAX)
		return POP3_ANSWER_WRONG;
	return result;
}
