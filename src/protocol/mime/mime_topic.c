/* mime_topic.c - a topic is the text after the last colon of a subject, without tags in brackets.
 *
 * This removes the prefixes of every language and gateway without knowing them. It may also remove words of the author,
 * but it removes the same words from each reply. Topics are compared only between messages that refer to each other. */
#include "mime_topic.h"

/* The length of the tag with which TEXT begins, or 0. A tag contains no further opening bracket. */
static size_t topic_tag_length(struct bytes text, struct bytes open, struct bytes close)
{
	if (!bytes_starts(text, open))
		return 0;
	for (size_t i = open.n; i < text.n && !bytes_starts(bytes_from(text, i), open); i++) {
		if (bytes_starts(bytes_from(text, i), close))
			return i + close.n;
	}
	return 0;
}

/* As in "12:30". */
static bool is_between_digits(struct bytes text, size_t i)
{
	return i > 0 && i + 1 < text.n && ascii_is_digit(text.p[i - 1]) && ascii_is_digit(text.p[i + 1]);
}

/* For an empty subject, replies have "(no subject)" or its translation. */
static bool is_placeholder_topic(struct bytes topic)
{
	return bytes_starts(topic, BYTES_LIT("(")) && bytes_find(topic, ')') == topic.n - 1;
}

/* A base subject is decomposed, so full-width colons, brackets and spaces have become those of ASCII. */
void mime_topic(struct bytes base, struct buffer *to)
{
	uint8_t *topic = buffer_reserve(to, base.n + 1);
	size_t n = 0;

	for (size_t i = 0; i < base.n; i++) {
		const uint8_t c = base.p[i];
		const size_t tag = c == '['    ? topic_tag_length(bytes_from(base, i), BYTES_LIT("["), BYTES_LIT("]"))
		                   : c >= 0xe0 ? topic_tag_length(bytes_from(base, i), BYTES_LIT("\u3010"),
		                                                  BYTES_LIT("\u3011"))
		                               : 0;

		if (tag > 0)
			i += tag - 1;
		else if (c == ':' && !is_between_digits(base, i))
			n = 0;
		else if (c != ' ' || (n > 0 && topic[n - 1] != ' '))
			topic[n++] = c;
	}
	n -= n > 0 && topic[n - 1] == ' ';
	if (!is_placeholder_topic(bytes_make(topic, n)))
		to->n += n;
}
