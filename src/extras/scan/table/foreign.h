/* Files that are no text, told by their first bytes: so that nobody takes them for CSV, and whoever
 * has one is told what to do. */
#ifndef CAIRN_DATASET_TABLE_FOREIGN_H
#define CAIRN_DATASET_TABLE_FOREIGN_H

#include <stddef.h>

/* "an Excel workbook: save its sheet as CSV"; NULL: none that is known here. What Cairn reads is
 * not among them (compressed.h), nor is text in any encoding. head: the first bytes, 512 of them if
 * there are so many. */
const char *cairn_foreign(const void *head, size_t bytes);

#endif
