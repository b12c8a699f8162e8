/* xml_text.h - writes text into XML. Pure. */
#ifndef ROOST_AUTOCONFIG_XML_TEXT_H
#define ROOST_AUTOCONFIG_XML_TEXT_H

#include "buffer.h"

#define XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

/* Append TEXT for an element or a quoted attribute. A byte or character that XML cannot contain becomes '?'. */
void xml_add_single_line(struct buffer *to, struct bytes text);
/* Append a line with the element NAME, indented by DEPTH levels. */
void xml_add_element(struct buffer *to, int depth, const char *name, struct bytes text);
void xml_add_number(struct buffer *to, int depth, const char *name, unsigned number);

#endif
