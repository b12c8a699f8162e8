/* imap_threads.c - walks a thread without recursion, because a thread can be as deep as it has messages. */
#include "imap_threads.h"

static void write_thread(const struct threads *t, const uint32_t *numbers, uint32_t top, struct buffer *to)
{
	const struct thread_node *nodes = t->nodes;
	uint32_t at = top;

	buffer_add_u8(to, '(');
	for (;;) {
		const struct thread_node *n = &nodes[at];

		if (n->message != 0) {
			if (to->p[to->n - 1] != '(')
				buffer_add_u8(to, ' ');
			buffer_add_u64(to, numbers == NULL ? n->message : numbers[n->message - 1]);
		}
		if (n->child != 0) {
			/* An only child continues the list. Of several children each has a list of its own. */
			if (nodes[n->child].next != 0)
				buffer_add_str(to, n->message != 0 ? " (" : "(");
			at = n->child;
			continue;
		}
		/* Ascend to the next branch. */
		for (; at != top; at = nodes[at].parent) {
			bool is_branch = nodes[nodes[nodes[at].parent].child].next != 0;

			if (is_branch)
				buffer_add_u8(to, ')');
			if (nodes[at].next != 0)
				break;
		}
		if (at == top)
			break;
		at = nodes[at].next;
		buffer_add_u8(to, '(');
	}
	buffer_add_u8(to, ')');
}

void imap_write_threads(const struct threads *t, const uint32_t *numbers, uint32_t *at, struct buffer *to, size_t max)
{
	while (*at != 0 && to->n < max) {
		write_thread(t, numbers, *at, to);
		*at = t->nodes[*at].next;
	}
}
