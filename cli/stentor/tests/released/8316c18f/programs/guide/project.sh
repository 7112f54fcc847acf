npm init --yes
npm install "$SDK" vite@8
mkdir public
