"""The options of Sphinx. build.py runs it over the pages that pages.py has prepared."""

from pathlib import Path

project = "Quern"
root_doc = "README"
extensions = ["myst_parser"]
myst_enable_extensions = ["attrs_inline"]
myst_heading_anchors = 6  # the anchors that a code host makes
highlight_language = "text"
smartquotes = False  # "--quick" is an option

html_theme = "furo"
html_title = "Quern"
html_static_path = ["static"]
html_css_files = ["site.css"]
html_copy_source = False
html_show_copyright = False
html_use_index = False
html_search_scorer = str(Path(__file__).with_name("scorer.js"))
html_show_search_summary = False  # it would fetch each page, which a browser refuses for file://
