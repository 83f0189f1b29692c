# The extended tests drive Chromium through Selenium.
keel_python_tests(Console http EXTENDED views failures operations releases)
