{#- A template. The pages are a script, because a browser lets a local page load scripts, but no other files. -#}
const pages = [
{%- for item in nav.pages if not item.is_homepage %}
  {url: {{ item.url | tojson }}, html: {{ item.content | tojson }}},
{%- endfor %}
];
