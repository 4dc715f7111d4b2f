// Replaces each `mermaid` code block by its picture, in the colours of the chosen theme.
// Mermaid is large, so only a page with a diagram loads it.
"use strict";

(() => {
    const DARK_THEMES = ["ayu", "coal", "navy"];
    const diagrams = Array.from(document.querySelectorAll("pre > code.language-mermaid"), (code) => ({
        source: code.textContent,
        element: code.parentElement,
    }));
    if (diagrams.length === 0) return;

    let drawnTheme;
    let count = 0;

    async function draw() {
        const isDark = DARK_THEMES.some((name) => document.documentElement.classList.contains(name));
        const theme = isDark ? "dark" : "neutral";
        if (theme === drawnTheme) return;
        drawnTheme = theme;
        mermaid.initialize({
            startOnLoad: false,
            suppressErrorRendering: true,
            theme,
            fontFamily: "sans-serif",
            flowchart: { wrappingWidth: 300 },
            sequence: { mirrorActors: false },
        });
        for (const diagram of diagrams) {
            const { svg } = await mermaid.render(`diagram-${count++}`, diagram.source);
            const picture = Object.assign(document.createElement("div"), { className: "diagram", innerHTML: svg });
            diagram.element.replaceWith(picture);
            diagram.element = picture;
        }
    }

    const script = document.createElement("script");
    script.src = `${path_to_root}mermaid/mermaid.min.js`;
    script.onload = async () => {
        new MutationObserver(draw).observe(document.documentElement, { attributeFilter: ["class"] });
        await draw();
        // The pictures have moved the section that the address names.
        document.querySelector(":target")?.scrollIntoView();
    };
    document.head.append(script);
})();
