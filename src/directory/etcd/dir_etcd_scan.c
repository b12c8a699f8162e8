/* dir_etcd_scan.c - etcd visits every key of a range, whatever the limit, so pages that all reach to the end would take
 * quadratic time. A page's range is therefore the prefix that the keys of the last full page had in common. When that
 * is exhausted, the next range is one byte wider. */
#include "dir_etcd_scan.h"

#define PAGE_KEYS 2000

struct scan_page {
	struct etcd_scan *scan;
	size_t shared; /* the length of the prefix that its keys have in common; SIZE_MAX before the first */
};

static void on_scanned(void *arg, struct bytes key, struct bytes value)
{
	struct scan_page *page = arg;
	struct buffer *next = &page->scan->next;
	size_t n = page->shared == SIZE_MAX ? key.n : 0;

	while (n < page->shared && n < key.n && n + 1 < next->n && key.p[n] == next->p[n])
		n++;
	page->shared = n;
	buffer_clear(next);
	buffer_add(next, key);
	buffer_add_u8(next, 0);
	page->scan->fn(page->scan->arg, key, value);
}

enum etcd_result etcd_scan_page(struct etcd *e, struct etcd_scan *scan, struct fault *why)
{
	struct scan_page page = { scan, SIZE_MAX };
	struct buffer from = { 0 }, to = { 0 };
	enum etcd_result result;
	bool has_more;

	if (scan->next.n == 0)
		buffer_add(&scan->next, scan->prefix);
	if (scan->depth < scan->prefix.n)
		scan->depth = scan->prefix.n;
	buffer_add(&from, buffer_bytes(&scan->next));
	dir_prefix_end(bytes_sub(buffer_bytes(&from), 0, scan->depth), &to);
	result = etcd_range(e, buffer_bytes(&from), buffer_bytes(&to), PAGE_KEYS, &scan->revision, on_scanned, &page,
	                    &has_more, why);
	if (result == ETCD_OK && has_more && page.shared != SIZE_MAX) {
		scan->depth = page.shared;
	} else if (result == ETCD_OK && !has_more) {
		scan->is_done = scan->depth == scan->prefix.n || to.n <= scan->prefix.n ||
		                bytes_compare(buffer_bytes(&to), buffer_bytes(&from)) <= 0;
		scan->depth = to.n - 1;
		buffer_clear(&scan->next);
		buffer_add(&scan->next, buffer_bytes(&to));
	}
	buffer_fini(&from);
	buffer_fini(&to);
	return result;
}

void etcd_scan_fini(struct etcd_scan *scan)
{
	buffer_fini(&scan->next);
}

void dir_prefix_end(struct bytes prefix, struct buffer *to)
{
	buffer_clear(to);
	buffer_add(to, prefix);
	while (to->n > 0 && to->p[to->n - 1] == 0xff)
		to->n--;
	if (to->n > 0)
		to->p[to->n - 1]++;
	else
		buffer_add_u8(to, 0);
}
