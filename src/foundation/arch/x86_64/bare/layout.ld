/* The bare agent is its headers and code, followed by its data. Nothing relocates it, or runs its
 * constructors. The constants are those of arch/bare.h. */
ENTRY(_start)

PHDRS
{
    code PT_LOAD FILEHDR PHDRS FLAGS(5);
    data PT_LOAD FLAGS(6);
    storage PT_TLS;
    stack PT_GNU_STACK FLAGS(6);
}

SECTIONS
{
    . = 0x3ca100000000 + SIZEOF_HEADERS;
    .text : { *(.text .text.* .rodata .rodata.*) } :code
    . = ALIGN(4096);
    .data : { *(.data .data.* .got .got.plt) } :data
    .tdata : { *(.tdata .tdata.*) } :data :storage
    .tbss : { *(.tbss .tbss.*) } :data :storage
    .bss : { *(.bss .bss.*) } :data
    /DISCARD/ : { *(.eh_frame .sframe .note.*) }
}

ASSERT(SIZEOF(.tdata) == 0 && SIZEOF(.tbss) <= 8192 - 128, "thread-local storage must be zeros, and fit")
